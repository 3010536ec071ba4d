/**
 * Tracks the rounds whose totals this node can carry, for its polls (docs/design/protocol.md, "Carried totals").
 *
 * The store decides what a contribution contains. This copy exists because the time at which the store settles a round
 * depends on the node's data, so a poll must not follow the store.
 */
import { roundKey as getRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { type RoundConfig } from '@secagg/schema';
import { createCarryError } from '@secagg/schema/internal/layout/carried-totals';
import { carriesTotals, nameFields } from '@secagg/schema/internal/layout/fields';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { MAX_CARRIED_ROUNDS } from '@secagg/schema/internal/messages/carried';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type Node } from '../node';
import { type RetainedRound } from '../store/observations/claims/carried-totals';
import { type ClaimOutcome } from '../store/observations/claims/claims';
import { type RouterStore } from '../store/router/router-store';

const readConfig = ({ announcement }: Participation): RoundConfig => roundConfigMessage.decode(announcement.body);

export class RetainedRounds {
  private readonly rounds: Map<string, RetainedRound>;
  private checkedLayout: SignedLayout | undefined;

  /** @param stored the store's rounds at startup */
  constructor(
    private readonly node: Pick<Node, 'config' | 'now'>,
    private readonly journal: RouterStore['journal'],
    stored: readonly RetainedRound[],
  ) {
    const own = stored.filter(({ roundKey, round }) => roundKey === getRoundKey(node.config.cluster, round));
    this.rounds = new Map(own.map((entry) => [entry.roundKey, entry]));
  }

  /** Records a round that the node is about to prepare. It can be carried only after {@link settle}. */
  enter({ cluster, round, round_time_ms: timeMs, layout: { fields } }: RoundConfig): void {
    if (!carriesTotals(fields)) return;
    const roundKey = getRoundKey(cluster, round);
    this.rounds.set(roundKey, { roundKey, round, timeMs, fields: nameFields(fields), isVerified: false });
  }

  settle(roundKey: string, outcome: ClaimOutcome): void {
    const entry = this.rounds.get(roundKey);
    const participation = this.journal.state.participations.get(roundKey);
    if (entry && outcome === 'published') this.rounds.set(roundKey, { ...entry, isVerified: true });
    else if (outcome === 'abandoned' && participation && readConfig(participation).carried) this.rounds.clear();
    else this.rounds.delete(roundKey);
  }

  /** @param layout the layout of the latest policy */
  list(layout: SignedLayout | undefined): number[] {
    const nowMs = this.node.now();
    this.prune(layout, nowMs);
    // Until its deadline, the existence of a contribution would reveal that it is ready.
    const isWaiting = this.listUnsettled().some(({ deadline_ms: deadlineMs }) => deadlineMs < nowMs);
    if (isWaiting || this.node.config.requestsPerRequester !== undefined) return [];
    const verified = [...this.rounds.values()].filter(({ isVerified }) => isVerified);
    return verified.slice(-MAX_CARRIED_ROUNDS).map(({ round }) => round);
  }

  /**
   * Throws `policy` if this node must carry totals that it lacks, or could lose before its slot. The store reads them
   * after the period's rows, so a later rejection would reveal how much data the node has.
   */
  check({ cluster, round, carried }: RoundConfig, layout: SignedLayout | undefined, sendAtMs: number): void {
    const required = carried?.rounds.filter(({ without }) => !without?.some((id) => id === this.node.config.id)) ?? [];
    if (required.length === 0) return;
    const unsettled = this.listUnsettled().at(0);
    if (unsettled) throw createCarryError(round, `round ${unsettled.round} has no outcome yet`);
    const retained = new Set(this.list(layout));
    const lastsUntilSlot = (earlier: number): boolean =>
      (this.rounds.get(getRoundKey(cluster, earlier))?.timeMs ?? -Infinity) + MAX_CARRY_MS >= sendAtMs;
    const missing = required.find((entry) => !retained.has(entry.round) || !lastsUntilSlot(entry.round));
    if (missing) throw createCarryError(round, `it has not retained round ${missing.round}`);
  }

  /** The outcome of any of these rounds can delete totals. */
  private listUnsettled(): RoundConfig[] {
    return [...this.journal.state.participations.values()].filter(({ outcome }) => !outcome).map(readConfig);
  }

  private prune(layout: SignedLayout | undefined, nowMs: number): void {
    for (const [key, { timeMs }] of this.rounds) if (timeMs < nowMs - MAX_CARRY_MS) this.rounds.delete(key);
    if (layout && layout === this.checkedLayout) return;
    this.checkedLayout = layout;
    const active = layout && nameFields(buildSignedFields(layout));
    if ([...this.rounds.values()].some(({ fields }) => fields !== active)) this.rounds.clear();
  }
}
