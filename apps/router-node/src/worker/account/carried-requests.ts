/** Follows the requests that stayed encrypted until a later round has tried them again, for the account. */
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { type Settlement, type StoredSettlement } from '../../store/observations/claims/account-table';
import { type PendingRound, type PublishedSums } from '../../store/observations/claims/carried-totals';
import { moveOutcome } from '../../store/observations/claims/outcomes';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { countRequests, listOwnPairs } from '../diagnostics/own-rounds';
import { type VerifiedRounds } from '../rounds/verified-rounds';
import { AttemptTimes } from './attempt-times';

export interface Attempt {
  /** The first round from this time, or an earlier one, is due to try the requests. Undefined means the next round. */
  readonly byMs: number | undefined;
  readonly requests: number;
}

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

export class CarriedRequests {
  private readonly times = new AttemptTimes();

  constructor(
    private readonly tables: Pick<ObservationTables, 'account' | 'buckets' | 'carried' | 'contributed'>,
    private readonly verified: VerifiedRounds,
    private readonly router: string,
  ) {}

  /** Counts the requests of a round's own period that stayed encrypted, and those of them that the node retains. */
  countClosed(roundKey: string, { layout, sums }: PublishedSums): Pick<Settlement, 'encrypted' | 'carried'> {
    const closed = listOwnPairs(layout, sums, this.tables.contributed.get(roundKey)).filter(({ isOpen }) => !isOpen);
    const pending = this.tables.carried.getPending(roundKey);
    const tried = pending && listTriedKeys(pending);
    const retained = closed.filter(({ key }) => tried?.has(key) === false);
    const carried = Object.fromEntries(retained.map(({ key, requests }) => [key, requests]));
    return { encrypted: countRequests(closed), ...(retained.length > 0 && { carried }) };
  }

  /**
   * Applies the end of a round to the earlier periods.
   * @param published undefined if the round's outcome is unknown
   */
  settleEarlier(roundKey: string, published: PublishedSums | undefined): void {
    const { account, carried } = this.tables;
    const pending = carried.getPending(roundKey);
    if (!pending) return;
    const tried = listTriedKeys(pending);
    const opened = new Set(published?.layout.keys.filter((_, k) => !isClosed(published.layout, published.sums, k)));
    const rounds = pending.carried?.rounds ?? [];
    for (const settlement of account.list()) {
      const entries = Object.entries(settlement.carried ?? {});
      const remaining = entries.filter(([key]) => !tried.has(key) && !opened.has(key));
      if (remaining.length === entries.length) continue;
      const index = rounds.findIndex(({ round }) => round === settlement.own.round);
      const isListed = index >= 0 && !rounds[index].without?.some((router) => router === this.router);
      const sent = entries.filter(([key]) => isListed && (tried.get(key) ?? 0) >= rounds.length - index);
      const released = sum(sent.flatMap(([key, requests]) => (!published || opened.has(key) ? requests : [])));
      const { own, encrypted = 0 } = settlement;
      account.update({
        ...settlement,
        own: published
          ? own
          : { ...own, outcomes: moveOutcome(own.outcomes, 'published', 'abandoned', Math.round(released)) },
        encrypted: Math.max(0, encrypted - Math.round(released)),
        carried: Object.fromEntries(remaining),
      });
    }
  }

  /** Returns the number of each settlement's requests that still await their second attempt, and the times of those. */
  describe(settlements: readonly StoredSettlement[], nowMs: number): { counts: number[]; attempts: Attempt[] } {
    const { account, buckets, carried } = this.tables;
    const retained = new Set(carried.list().map(({ roundKey }) => roundKey));
    if (retained.size > 0) {
      // Until the account has settled a round, the requests that it opened would appear to have stayed encrypted.
      const unsettled = account.listOpenClaims().map(({ roundKey }) => ofRoundKey(roundKey).round);
      const rounds = this.verified.rounds.filter(({ round }) => !unsettled.includes(round));
      this.times.learn(rounds, buckets.signed?.minimum);
    }
    const byTime = new Map<number, number>();
    const counts = settlements.map(({ roundKey, own, carried: pairs = {} }) => {
      const waiting = Object.entries(retained.has(roundKey) ? pairs : {}).flatMap(([key, requests]) => {
        const timeMs = this.times.find(key, ofRoundKey(roundKey).round, own);
        if (timeMs === undefined) return [];
        const byMs = Math.max(timeMs, nowMs);
        byTime.set(byMs, (byTime.get(byMs) ?? 0) + requests);
        return requests;
      });
      return Math.round(sum(waiting));
    });
    const attempts = [...byTime]
      .sort(([a], [b]) => a - b)
      .map(([byMs, requests]) => ({ byMs: byMs > nowMs ? byMs : undefined, requests: Math.round(requests) }));
    return { counts, attempts: attempts.filter(({ requests }) => requests > 0) };
  }
}

/** Maps each pair whose span a round ends to the number of earlier rounds whose requests it carries. */
const listTriedKeys = ({ keys, carried }: PendingRound): Map<string, number> =>
  new Map(carried?.keys.map(({ key, requests }) => [keys[key], requests]));
