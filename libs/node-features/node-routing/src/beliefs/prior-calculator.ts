/** Computes priors on the observation store's thread, a few keys at a time, so that other calls are not starved. */
import { type RoundHistoryPage } from '@secagg/client';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type WorkerHost } from '@secagg/node-feature/worker';
import {
  type NoisyRatio,
  type OwnBucket,
  type Prior,
  priorOf,
  type PriorOptions,
  type RoundEvidence,
} from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { cellOf } from '@secagg/priors/internal/combine';
import { MEASURES } from '@secagg/priors/internal/evidence';
import { type FleetAgreement } from '@secagg/priors/internal/fleet-weight';
import { usesSuccessLatency } from '@secagg/priors/internal/latency-definition';
import { findModelVersion, type RoundSource } from '@secagg/priors/internal/pack';
import { choicesOf, type TaskChoice } from '@secagg/priors/internal/rank';
import { getNoiseVariance } from '@secagg/priors/internal/score-evidence';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { splitSignalKey } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { type OwnValues } from '@secagg/schema/internal/own-values';
import { signalKeySchema } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { OwnTotals } from '../own-values/own-totals';
import { type OwnRequests } from '../store/own-requests';
import { BoundedStatistics } from './bounded-statistics';
import { type CallerView, computeCallerViews, computeInSteps } from './caller-views';

export interface PriorsRequest {
  readonly nowMs: number;
  readonly options: PriorOptions;
  /** The exploration factor for private priors. Published priors always use the default. */
  readonly exploration: number;
  /** False if no caller needs priors of its own. */
  readonly hasViews?: boolean;
}

/** The number of local requests, in total and under keys that the latest catalogue does not list. */
export interface OwnCounts {
  readonly requests: number;
  readonly unlisted: number;
}

export interface PriorsPart {
  readonly published: readonly Prior[];
  /** Priors that include this node's own requests. */
  readonly private: readonly Prior[];
  /** Private priors in which each caller's weight is bounded. */
  readonly bounded?: readonly Prior[];
  readonly view?: CallerView;
  readonly end?: {
    readonly own: OwnCounts;
    readonly ownValues: OwnValues;
    /** The keyed hashes of callers that recent reports have named. */
    readonly reporters: readonly string[];
    readonly rounds: readonly RoundSource[];
    readonly totals: readonly RoundSource[];
    readonly modelVersion: number;
    readonly choices: readonly TaskChoice[];
    /** Undefined before the first round. */
    readonly agreement: FleetAgreement | undefined;
  };
}

export interface ProvisionalRequest extends PriorsRequest {
  readonly keys: readonly string[];
}

export interface HistoryRequest {
  readonly key: string;
  readonly limit: number;
}

const KEYS_PER_PART = 5;
const KEYS_PER_SURVEY_PART = 25;

/** The node's own statistics, as one computation has read them. */
interface OwnEvidence {
  readonly bounded: BoundedStatistics;
  /** Each key's buckets, in which every caller has its full weight. */
  readonly full: ReadonlyMap<string, readonly OwnBucket[]>;
  /** The buckets with bounded weights, for the keys in which the bound changes anything. */
  readonly shared: ReadonlyMap<string, readonly OwnBucket[]>;
  readonly totals: OwnTotals;
}

/** Yielding a part without results lets other calls run. */
const EMPTY_PART: PriorsPart = { published: [], private: [] };

export class PriorCalculator {
  private computation: Iterator<PriorsPart, PriorsPart> | undefined;

  constructor(
    private readonly own: OwnRequests,
    private readonly listRounds: WorkerHost['listRounds'],
  ) {}

  /** Returns the next batch of priors. Passing a request abandons any computation in progress and starts a new one. */
  part(request?: PriorsRequest): PriorsPart {
    if (request) this.computation = this.computeParts(request);
    if (!this.computation) throw new Error('no prior computation is in progress; pass a request to start one');
    const { value, done } = this.computation.next();
    if (done) this.computation = undefined;
    return value;
  }

  /** Computes the private priors of a few keys quickly, by ignoring what the other keys imply about them. */
  computeProvisional({ keys, nowMs, options, exploration }: ProvisionalRequest): Prior[] {
    const rounds = this.listEvidence();
    const bounded = new BoundedStatistics(this.own, nowMs, options, usesSuccessLatency(rounds));
    for (const key of keys) bounded.survey(key);
    return keys
      .filter((key) => signalKeySchema.safeParse(key).success)
      .map((key) => {
        const isListed = this.listRounds().rounds[0]?.layout.keys.includes(key) ?? false;
        const own = bounded.readShared(key).shared;
        const prior = priorOf(key, { rounds, own, nowMs, isListed, exploration }, options);
        // Without the other keys, a pair that has no scores would show only the noise of the rounds.
        return prior.scores === 0 ? { ...prior, quality: null } : prior;
      });
  }

  history({ key, limit }: HistoryRequest): RoundHistoryPage['rounds'] {
    return this.listRounds()
      .rounds.slice(0, limit)
      .map((round) => ({ ...toRoundSource(round), ...describeCell(round, key) }));
  }

  /**
   * Computes the published priors, the private priors, the priors with bounded callers and a summary, in that order.
   */
  private *computeParts(request: PriorsRequest): Generator<PriorsPart, PriorsPart> {
    const { nowMs, options, exploration, hasViews = true } = request;
    const { rounds, totals } = this.listRounds();
    const privateRounds = this.listEvidence();
    const listed = new Set(rounds[0]?.layout.keys ?? []);
    const publishedKeys = new Set(rounds.flatMap(({ layout }) => layout.keys).filter((key) => !isWatchKey(key)));
    const ownEvidence = yield* this.readOwnEvidence(request, usesSuccessLatency(rounds));
    const own = (key: string): readonly OwnBucket[] => ownEvidence.full.get(key) ?? [];
    // Ignore keys that appear only in other cohorts, because their catalogues can be arbitrarily long.
    const keys = [...new Set([...publishedKeys, ...ownEvidence.full.keys()])].sort();

    const publishedCatalogue = catalogueOf([...publishedKeys].sort(), { rounds, nowMs }, options);
    yield EMPTY_PART;
    const catalogue = catalogueOf(keys, { rounds: privateRounds, own, nowMs }, options);
    yield EMPTY_PART;

    const computePublished = (key: string): Prior =>
      priorOf(key, { rounds, nowMs, isListed: listed.has(key), catalogue: publishedCatalogue }, options);
    const computePrivate = (key: string): Prior => {
      const isListed = listed.has(key);
      return priorOf(key, { rounds: privateRounds, own: own(key), nowMs, isListed, catalogue, exploration }, options);
    };
    const privatePriors: Prior[] = [];
    for (let from = 0; from < keys.length; from += KEYS_PER_PART) {
      const batch = keys.slice(from, from + KEYS_PER_PART);
      const published = batch.filter((key) => publishedKeys.has(key)).map(computePublished);
      const priors = batch.map(computePrivate);
      privatePriors.push(...priors);
      yield { published, private: priors };
    }
    // An empty catalogue has one empty batch.
    if (keys.length === 0) yield EMPTY_PART;

    if (ownEvidence.shared.size > 0) {
      const shared = (key: string): readonly OwnBucket[] => ownEvidence.shared.get(key) ?? own(key);
      const evidence = { keys, listed, own: shared, rounds: privateRounds, nowMs, exploration };
      for (const bounded of computeInSteps(keys, evidence, options)) yield { ...EMPTY_PART, bounded };
      if (hasViews)
        for (const view of computeCallerViews(ownEvidence.bounded, evidence, options)) yield { ...EMPTY_PART, view };
    }

    const end = {
      own: countOwnRequests(keys, own, listed),
      ownValues: ownEvidence.totals.describe(),
      reporters: [...ownEvidence.bounded.reporters],
      rounds: rounds.map(toRoundSource),
      totals: totals.map(toRoundSource),
      modelVersion: findModelVersion(rounds),
      choices: choicesOf(privatePriors, listPriorsWithoutFleet(privatePriors, ownEvidence)),
      agreement: catalogue.agreement,
    };
    return { ...EMPTY_PART, end };
  }

  /** Reads the store in two passes, because the bound on a caller depends on the callers of every key. */
  private *readOwnEvidence(
    { nowMs, options }: PriorsRequest,
    isSuccessLatency: boolean,
  ): Generator<PriorsPart, OwnEvidence> {
    const keys = this.own.keys().filter((key) => signalKeySchema.safeParse(key).success);
    const bounded = new BoundedStatistics(this.own, nowMs, options, isSuccessLatency);
    for (const [index, key] of keys.entries()) {
      bounded.survey(key);
      if (index % KEYS_PER_SURVEY_PART === 0) yield EMPTY_PART;
    }
    const full = new Map<string, readonly OwnBucket[]>();
    const shared = new Map<string, readonly OwnBucket[]>();
    const totals = new OwnTotals(nowMs, options.age_limit_hours);
    for (const key of keys) {
      const buckets = bounded.readShared(key);
      full.set(key, buckets.full);
      totals.add(key, buckets.full);
      if (buckets.shared !== buckets.full) shared.set(key, buckets.shared);
      if (full.size % KEYS_PER_PART === 0) yield EMPTY_PART;
    }
    return { bounded, full, shared, totals };
  }

  /** Lists the rounds without this node's own part, followed by the totals of other cohorts. */
  private listEvidence(): RoundEvidence[] {
    return [...this.listRounds().rounds.map((round) => this.withoutOwn(round)), ...this.listRounds().totals];
  }

  private withoutOwn(round: KnownRound): RoundEvidence {
    const { source, layout } = round;
    const vector = round.isOurs ? this.own.readPart(roundKey(round.cluster, round.round)) : undefined;
    if (!vector || vector.length !== layout.keys.length * layout.fields.length) return this.withoutCarriedOwn(round);
    const own = source.kind === 'sums' ? { ...source, own: vector } : { ...source, own: { layout, vector } };
    return { ...round, source: own };
  }

  /** A contribution from signals has no stored part, but can carry earlier reports. Their pairs count as closed. */
  private withoutCarriedOwn(round: KnownRound): RoundEvidence {
    const { isOurs, source, layout, spans } = round;
    if (!isOurs || !spans || source.kind !== 'sums') return round;
    const starts = Object.values(spans).flatMap((span) => Object.values(span));
    const reported = new Set(this.own.listKeysSince(starts.reduce((a, b) => Math.min(a, b))));
    const sums = source.sums.slice();
    const width = layout.fields.length;
    for (const [k, key] of layout.keys.entries())
      if (reported.has(key) && Object.hasOwn(spans, key)) sums.fill(0, k * width, (k + 1) * width);
    return { ...round, source: { ...source, sums } };
  }
}

function countOwnRequests(
  keys: readonly string[],
  own: (key: string) => readonly OwnBucket[],
  listed: ReadonlySet<string>,
): OwnCounts {
  const counts = { requests: 0, unlisted: 0 };
  for (const key of keys) {
    const requests = own(key).reduce((sum, { statistics }) => sum + statistics.count, 0);
    counts.requests += requests;
    if (!listed.has(key)) counts.unlisted += requests;
  }
  return counts;
}

/** Returns the priors that the node would have without the fleet, which cover only the models that it has used. */
function listPriorsWithoutFleet(priors: readonly Prior[], { full }: OwnEvidence): Prior[] {
  const usedModels = new Set([...full.keys()].map((key) => splitSignalKey(key).model));
  return priors.filter(({ model }) => usedModels.has(model)).map((prior) => ({ ...prior, ...prior.own }));
}

const toRoundSource = ({ round, timeMs, participants, epsilon, drawnEpsilon, isOfUse }: KnownRound): RoundSource => ({
  round,
  time: new Date(timeMs).toISOString(),
  participants,
  epsilon: epsilon ?? null,
  ...(drawnEpsilon !== undefined && { drawn_epsilon: drawnEpsilon }),
  of_use: isOfUse,
});

type CellSummary = Pick<RoundHistoryPage['rounds'][number], 'state' | 'requests' | 'carried_since' | 'means'>;

/**
 * Returns a cell for display. Means whose count is withheld are omitted, because they would look more reliable than
 * they are.
 */
function describeCell(round: RoundEvidence, key: string): CellSummary {
  const cell = cellOf(round, key);
  const isListed = cell !== undefined || (round.source.kind === 'sums' && round.source.layout.keys.includes(key));
  if (!isListed) return { state: 'not_in_catalogue', requests: null, means: {} };
  if (cell?.kind !== 'measured' || cell.isWithheld) return { state: 'withheld', requests: null, means: {} };
  const { value, variance } = cell.samples;
  const means = MEASURES.flatMap((measure) => {
    const ratio = cell.ratios[measure];
    return ratio && ratio.count > DEFAULT_WITHHOLD_BELOW * Math.sqrt(ratio.countVariance) && ratio.count > 0.5
      ? [[measure, computeMean(ratio)]]
      : [];
  });
  const starts = Object.entries(round.spans?.[key] ?? {}).map(
    ([name, ms]) => [name, new Date(ms).toISOString()] as const,
  );
  return {
    state: 'published',
    ...(starts.length > 0 && { carried_since: Object.fromEntries(starts) }),
    requests: { value, standard_error: Math.sqrt(variance) },
    means: Object.fromEntries(means) as CellSummary['means'],
  };
}

function computeMean(ratio: NoisyRatio) {
  const value = ratio.sum / ratio.count;
  return { value, standard_error: Math.sqrt(getNoiseVariance(ratio, value)) / ratio.count };
}
