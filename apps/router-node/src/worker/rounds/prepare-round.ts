/**
 * Selects a round's data, claims it and builds the contribution. That is one transaction, except for observations with
 * quotas. There are too many of those, so the round claims them first, and then reads them in steps.
 */
import { systemRandom } from '@secagg/host/identity-file';
import { describeRound } from '@secagg/node-feature/pair-draw/ledger';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { deriveEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type AnnouncedRound, readAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { prepareContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type RoundConfig } from '@secagg/schema';
import { coversExchange } from '@secagg/schema/internal/layout/exchange';
import { findScoreTarget } from '@secagg/schema/internal/layout/select-scores';
import { listUsedPairs } from '../../store/observations/claims/contributed-pairs';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { applyCarrying } from './carry-totals';
import { chooseData, type ChosenData, type SelectionLimits } from './choose-data';
import { getRequestLimit, type ObservationStoreOptions, type Preparation, type Prepared } from '../messages';
import { readRequestCounts } from '../account/request-counts';
import { type Steps } from './read-places';

export const readRound = ({ open }: Preparation): AnnouncedRound =>
  readAnnouncement(deriveEpoch(open.epoch_certificate), open.announcement);

export class RoundPreparation {
  /** True while the store has a claim for the round, but no contribution. */
  isIncomplete = false;
  readonly round: AnnouncedRound;
  /** The vector without the totals that the round carries, if it carries any. */
  private periodVector: Float64Array | undefined;

  constructor(
    private readonly tables: ObservationTables,
    private readonly options: ObservationStoreOptions,
    private readonly preparation: Preparation,
    private readonly now: () => number,
  ) {
    this.round = readRound(preparation);
  }

  /** @throws SecaggError `policy` if the store has sampled under other terms, or `stale_round` for a second attempt */
  *run(): Steps<Prepared> {
    const { tables, round } = this;
    checkSampling(tables, round.config);
    const wasStoreFull = tables.sample.sampler.isFull;
    const begun = tables.durably('observations-taken', () => {
      const data = chooseData(tables, round, this.findLimits());
      this.take(data);
      return data.read ? { data, read: data.read } : this.contribute(data);
    });
    if (!('read' in begun)) return { ...begun, wasStoreFull };

    this.isIncomplete = true;
    yield;
    const data = yield* begun.read(round.key, begun.data);
    const prepared = tables.transaction(() => {
      this.take(data);
      return this.contribute(data);
    });
    this.isIncomplete = false;
    return { ...prepared, wasStoreFull };
  }

  private findLimits(): SelectionLimits {
    const { config } = this.options;
    return {
      requestsPerRequester: config.requestsPerRequester ?? Number.MAX_SAFE_INTEGER,
      maxRequests: getRequestLimit(this.round.config, config),
      scoresPerPair: findScoreTarget(config.scoresPerPair, this.round.config.layout),
      minVectorAfter: this.preparation.minVectorAfter,
      nowMs: this.now(),
    };
  }

  private take(data: ChosenData): void {
    const { tables, round } = this;
    if (round.config.carried) this.periodVector = data.vector.slice();
    // The features must learn the vector that the node sends, so this comes first.
    if (!data.read) applyCarrying(tables.carried, this.options, round.config, data, this.now());
    data.take(round.key);
    this.recordPeriod(data);
  }

  private recordPeriod({ signalRequests, observations, expired = {} }: ChosenData): void {
    const { tables, round } = this;
    const drawTerms = describeRound(round.config, signalRequests !== undefined, this.now());
    tables.periods.claim(round.key, round.config, { requests: signalRequests ?? observations, expired, drawTerms });
    // With periods, an announcement that only some nodes see must not change what they draw.
    if (round.config.start_ms === undefined) tables.pairDraws.learnRound(drawTerms);
  }

  private contribute({ vector, observations, warnings = [] }: ChosenData): Omit<Prepared, 'wasStoreFull'> {
    const { tables, round, preparation } = this;
    const { layout } = round.config;
    const counts = readRequestCounts(layout, vector);
    if (!layout.vector) tables.contributed.put(round.key, listUsedPairs(layout, vector, this.periodVector), this.now());
    const signer = { id: this.options.identity.id, secretKey: preparation.secretKey };
    const contribution = prepareContribution(round, signer, vector, systemRandom, preparation.seenAtMs);
    return { ...contribution, counts, observations, warnings };
  }
}

/** The noise of a round with quotas covers only a store with the same pairs, and the other noise no such store. */
function checkSampling({ sample, buckets }: ObservationTables, { layout, round }: RoundConfig): void {
  const expectsQuota = layout.max_requests_per_pair !== undefined && coversExchange(layout.fields);
  const hasSamePairs =
    buckets.matchesLike(layout.keys) && buckets.signed?.max_requests === layout.max_requests_per_pair;
  const matches = sample.sampler.quota ? expectsQuota && hasSamePairs : !expectsQuota;
  const problem = `round ${round} has other pairs or quotas than this node's store, which follows the latest policy`;
  ensure('fleet.newest', matches, 'policy', problem, { round });
}
