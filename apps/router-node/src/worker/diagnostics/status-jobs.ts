/** The store's service for the node's status. */
import { carriesNothing } from '../../conditions/limit-conditions';
import { checkStoreLimits } from '../../conditions/store-limits';
import { type ReportOutcome } from '../../store/observations/rows/report-tally';
import { type AccountReport } from '../account/account';
import { type Forecast, RequestForecast } from '../account/request-forecast';
import { type StoreStatus } from '../messages';
import { type StoreParts } from '../store-parts';
import { checkAliasPatterns } from './name-warnings';
import { OwnRounds } from './own-rounds';

/** The numbers of accepted reports since startup, by outcome. An outcome can occur more than once. */
export type AcceptedReports = readonly (readonly [ReportOutcome | 'matched_score' | 'unmatched_score', number])[];

interface ForecastWithReports extends Forecast {
  readonly accepted: AcceptedReports;
}

export class StatusJobs {
  private readonly ownRounds: OwnRounds;
  private readonly requests: RequestForecast;

  constructor(private readonly parts: StoreParts) {
    const { tables, account, waitingNames, options } = parts;
    this.ownRounds = new OwnRounds(tables, options.config.scoresPerPair);
    this.requests = new RequestForecast(tables, account, waitingNames, options.config.requestsPerRequester);
  }

  status(): Promise<StoreStatus> {
    return this.parts.jobs.once('routine', () => describeStore(this.parts, this.ownRounds));
  }

  /** Takes the times that {@link RequestForecast.describe} explains. */
  forecast({
    markMs,
    announcedMs,
  }: {
    readonly markMs?: number;
    readonly announcedMs?: number;
  }): Promise<ForecastWithReports> {
    const { jobs, verified } = this.parts;
    // One job reads every count, so that no batch can commit between two of them.
    return jobs.once('routine', () => {
      const forecast = this.requests.describe(markMs, verified.rounds.at(0), announcedMs);
      return { ...forecast, accepted: describeAccepted(this.parts, forecast.counted) };
    });
  }

  describeAccount(): Promise<AccountReport> {
    const { jobs, account } = this.parts;
    return jobs.once('routine', () => account.describe());
  }

  /**
   * Returns a JSON report of the waiting observations by key.
   * @throws SecaggError `invalid` or `malformed` if the aliases are invalid
   */
  async names(as?: { readonly aliases: Uint8Array }): Promise<Uint8Array> {
    const { jobs, waitingNames } = this.parts;
    const step = await jobs.once('routine', () => waitingNames.report(as?.aliases));
    return jobs.do('routine', step);
  }

  /**
   * Records the keys that the coordinator plans for upcoming rounds. They are an unverified hint, for the status and
   * for the detection of tasks.
   */
  plan(keys: readonly string[]): Promise<void> {
    const { jobs, waitingNames } = this.parts;
    return jobs.once('routine', () => {
      waitingNames.planned = new Set(keys);
    });
  }
}

function describeAccepted({ account, tables, writer }: StoreParts, expected: number): AcceptedReports {
  const { unmatchedScores } = tables.requests;
  return [
    ['matched_score', writer.rows.counts.scores - unmatchedScores],
    ['unmatched_score', unmatchedScores],
    ...account.describeSinceStartup(expected),
  ];
}

function describeStore(parts: StoreParts, ownRounds: OwnRounds): StoreStatus {
  const { tables, writer, verified, waitingNames, expired, options, aliases, now } = parts;
  const { observations, claims, discards, periods } = tables;
  const { counts } = writer.rows;
  const { unknownNames, misnamed, tracers, splitOutcomes, hooks } = writer.rows.diagnostics;
  // The stored totals count a claim's rows as waiting until they are assigned.
  const totals = observations.counts();
  const unassigned = observations.waiting.countUnassigned(totals.waiting);
  const { warnings, notes } = ownRounds.review(verified.rounds);
  return {
    waiting: totals.waiting - unassigned,
    taken: totals.taken + unassigned,
    sampling: tables.sample.describe(),
    isStoreFull: tables.sample.sampler.isFull,
    trial: tables.trial.describe(),
    unlistedSkipped: discards.unlistedSinceStart,
    rowCounts: {
      ...counts,
      unmatchedScores: tables.requests.unmatchedScores,
      unknownScores: tables.requests.unknownScores,
    },
    unknownNames: unknownNames.counts,
    expired: expired.all + periods.expiredSinceStart,
    unlistedExpired: expired.unlisted + periods.unlistedSinceStart,
    expiry: periods.describeExpiry(),
    claims: claims.all(),
    failedWrites: writer.failures.describe(),
    ...waitingNames.describe(),
    notes: [
      ...hooks.check(now()),
      ...tracers.check(now(), tables.account.state.lastArrivalMs),
      ...splitOutcomes.check(now(), tables.buckets.matcher),
      ...notes,
      ...checkStoreLimits(tables.buckets.signed, tables.sample.sampler, options.config),
      ...(tables.buckets.signed?.carry && options.config.requestsPerRequester !== undefined ? [carriesNothing()] : []),
    ],
    mixedNames: misnamed.listMixedNames(now()),
    warnings: [...warnings, ...checkAliasPatterns(tables, options.aliases, aliases), ...misnamed.check(now())],
  };
}
