/**
 * Derives the periods that the account has not stored yet from the rows that are still in the store. A missed round
 * therefore shows as soon as the node has verified it, although its rows are deleted only by the node's next round.
 */
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type AccountPeriod, type OpenClaim } from '../../store/observations/claims/account-table';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { addOutcomes, countOutcomes, moveOutcome, type Outcomes } from '../../store/observations/claims/outcomes';
import { type PeriodRows } from '../../store/observations/rows/report-tally';
import { type VerifiedRounds } from '../rounds/verified-rounds';
import { getPeriodEnd, listSkippedSpans, type SkippedSpan, type Span } from './skipped-spans';
import { type Arrivals, type StoredRequests } from './stored-requests';

/** A period, and the earlier ones whose rows its round deletes. */
export interface PeriodGroup {
  /** Oldest first. */
  readonly skipped: readonly AccountPeriod[];
  readonly own: AccountPeriod;
  /** The time of the earliest counts in `AccountTable` that these periods include. */
  readonly countedSinceMs: number;
  /** The stored rows with listed names in `skipped` and in `own`, without any signals or discarded requests. */
  readonly skippedRows: readonly PeriodRows[];
  readonly ownRows: PeriodRows;
}

const sum = (counts: Iterable<number>): number => [...counts].reduce((total, count) => total + count, 0);
const listEnds = (spans: readonly Span[]): number[] => spans.map(({ untilMs }) => untilMs);

export class OpenPeriods {
  constructor(
    private readonly tables: ObservationTables,
    private readonly stored: StoredRequests,
    private readonly verified: VerifiedRounds,
  ) {}

  /** Returns the start of the first period that the node could contribute to, or Infinity if it is not known yet. */
  findFirstPeriod(): number {
    const { account } = this.tables;
    const { openedAtMs, firstPeriodMs } = account.state;
    if (firstPeriodMs !== null) return firstPeriodMs;
    const published = this.verified.rounds.flatMap((round) => [round.period?.startMs ?? 0, getPeriodEnd(round)]);
    const claimed = account.listOpenClaims().map(({ period, timeMs }) => period?.startMs ?? timeMs);
    return Math.min(...published.filter((timeMs) => timeMs >= openedAtMs), ...claimed);
  }

  /** Returns the earliest arrival that the next round can use, or 0 if nothing limits it yet. */
  findCurrentStart(): number {
    const { terms } = this.tables.periods;
    const claimedMs = this.findPreviousRound(Infinity);
    if (!terms) return claimedMs;
    const latestMissed = this.verified.rounds.find(({ isOurs }) => !isOurs);
    return Math.max(claimedMs, terms.tasksSinceMs ?? 0, latestMissed ? getPeriodEnd(latestMissed) : 0);
  }

  /** Counts the requests since `startMs` that the sample had no space for. */
  countCurrentOmitted(startMs: number): number {
    const { discards, periods } = this.tables;
    return this.divideOmitted(discards.omitted, this.findPreviousClaim(Infinity), periods.terms ? [startMs] : []).own;
  }

  describeCurrent(nowMs: number): PeriodGroup {
    const { account, periods, discards } = this.tables;
    const startMs = this.findCurrentStart();
    const spans = periods.terms ? this.listSpans(Infinity, startMs) : [];
    const arrivals = this.stored.countWaiting(listEnds(spans));
    const current = arrivals[spans.length];
    const rows = this.stored.summarise(current.rows);
    const signals = this.stored.summarise(current.signals);
    const allowed = this.countWithinLimits(rows.listedKeys);
    const countedSinceMs = this.findPreviousClaim(Infinity);
    const omitted = this.divideOmitted(discards.omitted, countedSinceMs, listEnds(spans));
    const outcomes = addOutcomes(
      signals.listed > 0 ? { waiting: signals.listed, displaced: allowed } : { waiting: allowed },
      { unlisted: rows.unlisted + signals.unlisted, unsampled: rows.listed - allowed + omitted.own },
      account.sumCounts(startMs),
    );
    const span = { round: null, sinceMs: Math.max(startMs, account.state.openedAtMs), untilMs: nowMs };
    const skippedRows = this.describeSkippedRows(spans, arrivals);
    return {
      skipped: this.describeSkipped(spans, arrivals, skippedRows, countedSinceMs, omitted.earlier),
      own: this.buildPeriod(span, outcomes, current, omitted.own > 0),
      countedSinceMs,
      skippedRows,
      ownRows: { rows: rows.listed, limit: allowed, outcome: signals.listed > 0 ? 'displaced' : 'waiting' },
    };
  }

  /** The contributed requests have the outcome `in_round`. The claim must not be settled yet. */
  describeClaim(claim: OpenClaim): PeriodGroup {
    const { account } = this.tables;
    const { roundKey, timeMs, period } = claim;
    const countedSinceMs = this.findPreviousClaim(timeMs);
    const spans = period?.startMs === undefined ? [] : this.listSpans(timeMs, period.startMs);
    const arrivals = this.stored.countClaimed(claim, listEnds(spans));
    const own = arrivals[spans.length];
    // Retention may have deleted earlier rows of the claim, and a claim of an earlier release has no start.
    const earlier = sum(arrivals.slice(0, -1).flatMap(({ rows, signals }) => [...rows.values(), ...signals.values()]));
    const undated = (period?.expired.missed_period ?? 0) - earlier;
    const omitted = this.divideOmitted(claim.omitted, countedSinceMs, listEnds(spans));
    const outcomes = addOutcomes(
      this.describeContribution(claim, own),
      { unsampled: omitted.own },
      account.state.firstPeriodMs === null ? { before_first_period: undated } : { expired: undated },
      account.sumCounts(period?.startMs ?? countedSinceMs, timeMs),
    );
    const sinceMs = period?.startMs ?? Math.max(this.findPreviousRound(timeMs), account.state.openedAtMs);
    const span = { round: ofRoundKey(roundKey).round, sinceMs: Math.min(sinceMs, timeMs), untilMs: timeMs };
    const skippedRows = this.describeSkippedRows(spans, arrivals);
    return {
      skipped: this.describeSkipped(spans, arrivals, skippedRows, countedSinceMs, omitted.earlier),
      own: this.buildPeriod(span, outcomes, own, omitted.own > 0),
      countedSinceMs,
      skippedRows,
      ownRows: this.describeClaimedRows(claim, own),
    };
  }

  private describeClaimedRows({ roundKey, observations, comparisons }: OpenClaim, own: Arrivals): PeriodRows {
    const { localSignal, tally } = this.tables;
    const rows = this.stored.summarise(own.rows).listed + tally.countDeleted(roundKey);
    const hasUsedSignals = localSignal.records.getRound(roundKey) !== undefined;
    if (hasUsedSignals) return { rows, limit: rows, outcome: 'displaced' };
    return { rows, limit: observations - comparisons, outcome: 'in_round' };
  }

  private describeContribution(claim: OpenClaim, { rows, signals }: Arrivals): Outcomes {
    const report = this.tables.localSignal.records.getRound(claim.roundKey);
    if (!claim.period) {
      const contributed = Math.round(report?.counted ?? claim.observations - claim.comparisons);
      const { listed, unlisted } = this.stored.divide(rows);
      return {
        in_round: contributed,
        unlisted,
        unsampled: listed + claim.deleted + sum(signals.values()) - contributed,
      };
    }
    const { unlisted = 0, displaced = 0, unsampled = 0 } = claim.period.expired;
    const offered = claim.period.requests - claim.comparisons;
    const contributed = Math.min(offered, Math.round(report?.counted ?? offered));
    return { in_round: contributed, unlisted, displaced, unsampled: unsampled + offered - contributed };
  }

  /**
   * Divides the requests that the sample had no space for among the spans with these ends, and the period that follows.
   * @param sinceMs the time of the previous claim
   */
  private divideOmitted(total: number, sinceMs: number, endsMs: readonly number[]): { earlier: number[]; own: number } {
    const sums = endsMs.map((endMs) => Math.min(total, this.tables.account.sumOmitted(sinceMs, endMs)));
    return { earlier: sums.map((sumSoFar, i) => sumSoFar - (sums[i - 1] ?? 0)), own: total - (sums.at(-1) ?? 0) };
  }

  private describeSkippedRows(spans: readonly SkippedSpan[], arrivals: readonly Arrivals[]): PeriodRows[] {
    return spans.map(({ outcome }, index) => {
      const { listed, listedKeys } = this.stored.summarise(arrivals[index].rows);
      // A round would not have counted the rows beyond its limits, so they are not a loss.
      const limit = outcome === 'before_first_period' ? listed : this.countWithinLimits(listedKeys);
      return { rows: listed, limit, outcome };
    });
  }

  /** Omits the spans that have neither a round nor a request. */
  private describeSkipped(
    spans: readonly SkippedSpan[],
    arrivals: readonly Arrivals[],
    listedRows: readonly PeriodRows[],
    countedSinceMs: number,
    omitted: readonly number[],
  ): AccountPeriod[] {
    const skipped = spans.map(({ outcome, ...span }, index) => {
      const rows = this.stored.summarise(arrivals[index].rows);
      const signals = this.stored.summarise(arrivals[index].signals);
      const counts = this.tables.account.sumCounts(index === 0 ? countedSinceMs : span.sinceMs, span.untilMs);
      const allowed = listedRows[index].limit;
      const outcomes = addOutcomes(
        { [outcome]: allowed + signals.listed, unlisted: rows.unlisted + signals.unlisted },
        { unsampled: rows.listed - allowed + omitted[index] },
        outcome === 'before_first_period' ? moveOutcome(counts, 'expired', outcome) : counts,
      );
      return this.buildPeriod(span, outcomes, arrivals[index], omitted[index] > 0);
    });
    return skipped.filter(({ round, outcomes }) => round !== null || countOutcomes(outcomes) > 0);
  }

  private buildPeriod(span: Span, outcomes: Outcomes, arrivals: Arrivals, isSample: boolean): AccountPeriod {
    const hasSignals = arrivals.signals.size > 0;
    const isApproximate = isSample || hasSignals || outcomes.compared !== undefined;
    return { ...span, outcomes, models: this.stored.listBusiestModels(arrivals), hasSignals, isApproximate };
  }

  /** Ignores the limit per requester, which would need a scan of all rows. */
  private countWithinLimits(listed: Iterable<readonly [key: string, requests: number]>): number {
    const { buckets } = this.tables;
    const { bucketLimit, nodeLimit } = this.tables.sample.sampler;
    const byBucket = new Map<string, number>();
    for (const [key, requests] of listed) {
      const bucket = buckets.getBucket(key);
      byBucket.set(bucket, (byBucket.get(bucket) ?? 0) + requests);
    }
    const allowed = [...byBucket.values()].map((requests) => Math.min(requests, bucketLimit));
    return Math.min(sum(allowed), nodeLimit);
  }

  /** Divides the time between the node's previous round and the start of the round at `roundMs`. */
  private listSpans(roundMs: number, startMs: number): SkippedSpan[] {
    const sinceMs = Math.max(this.findPreviousRound(roundMs), this.tables.account.state.openedAtMs);
    return listSkippedSpans(this.verified.rounds, { sinceMs, untilMs: startMs }, this.findFirstPeriod());
  }

  /** Returns the time of the latest earlier round that holds or has consumed a claim, or 0. */
  private findPreviousRound(beforeMs: number): number {
    const { account } = this.tables;
    const settled = [account.state.settledMs, ...account.list().map(({ own }) => own.untilMs)];
    return Math.max(this.findPreviousClaim(beforeMs), ...settled.filter((timeMs) => timeMs < beforeMs));
  }

  private findPreviousClaim(beforeMs: number): number {
    const times = this.tables.account.listOpenClaims().map(({ timeMs }) => timeMs);
    return Math.max(0, ...times.filter((timeMs) => timeMs < beforeMs));
  }
}
