/**
 * Learns which routers each verified round includes, so that histories and alarms can point to a change of the members
 * (docs/design/adr/0287). An attested outcome has only their number. If that is below the roster's, inclusion proofs
 * show who is absent. The requests depend only on public values.
 */
import { EventEmitter, once } from 'node:events';
import { verifyInclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { listEligibleRouters } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { buildMemberHistory } from '@secagg/regressions/member-changes';
import { type PartyId } from '@secagg/schema';
import { type MemberHistory } from '@secagg/schema/internal/regression-report';
import { isTransient } from '../connection/coordinator-contact';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { TASKS } from '../tasks';

/** Every node may request a proof for every router, so the coordinator's load grows with the square of this number. */
const MAX_NAMED_ROUTERS = 50;
/** A node that catches up verifies up to 60 rounds in a row. */
const MAX_PENDING_ROUNDS = 64;
const MAX_ATTEMPTS = 5;

interface PendingRound extends Pick<OpenedSums, 'round' | 'decision'> {
  readonly eligible: readonly PartyId[];
  readonly count: number;
  readonly isOurs: boolean;
}

export class RoundMembers {
  private readonly pending: PendingRound[] = [];
  private readonly events = new EventEmitter();
  /** The routers that the last searched round lacked. They are usually absent again, so their proofs come first. */
  private lastAbsent: ReadonlySet<PartyId> = new Set();
  private cached: MemberHistory | undefined;

  constructor(
    private readonly node: Pick<Node, 'client' | 'config' | 'contact' | 'log' | 'tasks'>,
    private readonly store: Pick<RouterStore, 'history' | 'unlocked'>,
  ) {}

  getHistory(): MemberHistory {
    return (this.cached ??= buildMemberHistory(this.store.history.listParticipants(this.node.config.cluster)));
  }

  /** Call this after a round has been stored. It starts a search if {@link findRouters} could not name the routers. */
  learn(opened: OpenedSums, isOurs: boolean, routers: readonly string[] | undefined): void {
    this.cached = undefined;
    const eligible = listEligible(opened);
    if (routers || eligible.length > MAX_NAMED_ROUTERS || this.pending.length >= MAX_PENDING_ROUNDS) return;
    this.pending.push({
      round: opened.round,
      decision: opened.decision,
      eligible,
      count: countIncluded(opened),
      isOurs,
    });
    this.events.emit('pending');
  }

  /** If a search fails, or the node stops during it, the round's routers remain unknown. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      const next = this.pending.shift();
      if (next) await this.complete(next, signal);
      else await once(this.events, 'pending', { signal });
    }
  }

  private async complete(pending: PendingRound, signal: AbortSignal): Promise<void> {
    const { cluster, round } = pending.round.config;
    try {
      this.lastAbsent = await this.findAbsent(pending, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.node.log.info({ round, error }, "failed to learn the round's participants");
      return;
    }
    const routers = pending.eligible.filter((id) => !this.lastAbsent.has(id));
    const write = async (): Promise<void> => {
      await this.store.unlocked();
      this.store.history.setRouters(cluster, round, routers);
      this.cached = undefined;
    };
    await this.node.tasks.runUntilDone(TASKS.roundMembers, write, `round ${round}`);
  }

  private async findAbsent(pending: PendingRound, signal: AbortSignal): Promise<Set<PartyId>> {
    const { eligible, count, isOurs } = pending;
    const { id: own } = this.node.config;
    const absent = new Set(eligible.filter((id) => id === own && !isOurs));
    const getRank = (id: PartyId): number => Number(!this.lastAbsent.has(id));
    for (const id of eligible.filter((other) => other !== own).sort((a, b) => getRank(a) - getRank(b))) {
      if (absent.size === eligible.length - count) break;
      if (!(await this.isIncluded(pending, id, signal))) absent.add(id);
    }
    return absent;
  }

  /** @throws SecaggError if the coordinator provides no valid proof */
  private async isIncluded({ round, decision }: PendingRound, id: PartyId, signal: AbortSignal): Promise<boolean> {
    const { client, contact } = this.node;
    const request = () => client.inclusion(round.config.cluster, round.config.round, id, { signal, attempts: 1 });
    for (let attempt = 1; ; attempt++) {
      try {
        const proof = await contact.breaker.send(request);
        return verifyInclusionProof(round, id, { ...proof, decision: decision.decision }).standing.kind === 'included';
      } catch (error) {
        if (!isTransient(error) || attempt === MAX_ATTEMPTS) throw error;
        await contact.backOff(attempt, signal);
      }
    }
  }
}

const listEligible = ({ round }: OpenedSums): PartyId[] => listEligibleRouters(round.view, round.policy);
const countIncluded = ({ sums }: OpenedSums): number => sums.reduce((total, { size }) => total + size, 0);

/** Returns a round's routers if they are known without a request. A large fleet's are never stored. */
export function findRouters(opened: OpenedSums): readonly string[] | undefined {
  const eligible = listEligible(opened);
  if (eligible.length > MAX_NAMED_ROUTERS) return undefined;
  // A robust result's participants omit the discarded groups, and all groups if every pair is withheld.
  const listed = opened.set?.groups.flatMap(({ members }) => members.map(({ header }) => header.router)).sort();
  return listed ?? (countIncluded(opened) === eligible.length ? eligible : undefined);
}
