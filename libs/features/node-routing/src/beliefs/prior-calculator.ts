/** Computes priors on the observation store's thread, a few keys at a time, so that other calls are not starved. */
import { type RoundHistoryPage } from '@secagg/client';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type WorkerHost } from '@secagg/node-feature/worker';
import {
  catalogueOf,
  cellOf,
  choicesOf,
  MEASURES,
  type NoisyRatio,
  type OwnBucket,
  type Prior,
  priorOf,
  type PriorOptions,
  type RoundEvidence,
  type RoundSource,
  type TaskChoice,
} from '@secagg/priors';
import { type FleetAgreement, getNoiseVariance, usesSuccessLatency } from '@secagg/priors/internal';
import { roundKey } from '@secagg/protocol';
import { DEFAULT_WITHHOLD_BELOW, signalKeySchema, splitSignalKey } from '@secagg/schema';
import { isWatchKey, type OwnValues } from '@secagg/schema/internal';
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

export class PriorCalculator {
  private computation: Iterator<PriorsPart, PriorsPart> | undefined;

  constructor(
    private readonly own: OwnRequests,
    private readonly listRounds: WorkerHost['listRounds'],
  ) {}

  /** Returns the next batch of priors. Passing a request abandons any computation in progress and starts a new one. */
  part(request?: PriorsRequest): PriorsPart {
    if (request) this.computation = this.parts(request);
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

  private *parts({ nowMs, options, exploration, hasViews = true }: PriorsRequest): Generator<PriorsPart, PriorsPart> {
    const { rounds, totals } = this.listRounds();
    const all = this.listEvidence();
    const listed = new Set(rounds[0]?.layout.keys ?? []);
    const inRounds = new Set(rounds.flatMap(({ layout }) => layout.keys));
    for (const key of inRounds) if (isWatchKey(key)) inRounds.delete(key);
    const buckets = new Map<string, readonly OwnBucket[]>();
    const sharedBuckets = new Map<string, readonly OwnBucket[]>();
    const ownKeys = this.own.keys().filter((key) => signalKeySchema.safeParse(key).success);
    const bounded = new BoundedStatistics(this.own, nowMs, options, usesSuccessLatency(rounds));
    for (const [index, key] of ownKeys.entries()) {
      bounded.survey(key);
      if (index % KEYS_PER_SURVEY_PART === 0) yield { published: [], private: [] };
    }
    const ownTotals = new OwnTotals(nowMs, options.age_limit_hours);
    for (const key of ownKeys) {
      const { full, shared } = bounded.readShared(key);
      buckets.set(key, full);
      ownTotals.add(key, full);
      if (shared !== full) sharedBuckets.set(key, shared);
      if (buckets.size % KEYS_PER_PART === 0) yield { published: [], private: [] };
    }
    const own = (key: string): readonly OwnBucket[] => buckets.get(key) ?? [];
    // Ignore keys that appear only in other cohorts, because their catalogues can be arbitrarily long.
    const keys = [...new Set([...inRounds, ...buckets.keys()])].sort();
    const published = catalogueOf([...inRounds].sort(), { rounds, nowMs }, options);
    yield { published: [], private: [] };
    const catalogue = catalogueOf(keys, { rounds: all, own, nowMs }, options);
    yield { published: [], private: [] };
    const used = new Set([...buckets.keys()].map(getModel));
    const priors: Prior[] = [];
    const counts = { requests: 0, unlisted: 0 };
    const part = (some: readonly string[]): PriorsPart => {
      const result = { published: [] as Prior[], private: [] as Prior[] };
      for (const key of some) {
        const isListed = listed.has(key);
        const requests = own(key).reduce((sum, { statistics }) => sum + statistics.count, 0);
        counts.requests += requests;
        if (!isListed) counts.unlisted += requests;
        if (inRounds.has(key))
          result.published.push(priorOf(key, { rounds, nowMs, isListed, catalogue: published }, options));
        const evidence = { rounds: all, own: own(key), nowMs, isListed, catalogue, exploration };
        result.private.push(priorOf(key, evidence, options));
      }
      priors.push(...result.private);
      return result;
    };
    let at = 0;
    for (; at + KEYS_PER_PART < keys.length; at += KEYS_PER_PART) yield part(keys.slice(at, at + KEYS_PER_PART));
    yield part(keys.slice(at));
    if (sharedBuckets.size > 0) {
      const shared = (key: string): readonly OwnBucket[] => sharedBuckets.get(key) ?? own(key);
      const evidence = { keys, listed, own: shared, rounds: all, nowMs, exploration };
      for (const some of computeInSteps(keys, evidence, options)) yield { published: [], private: [], bounded: some };
      for (const view of hasViews ? computeCallerViews(bounded, evidence, options) : [])
        yield { published: [], private: [], view };
    }
    const alone = priors.filter(({ model }) => used.has(model)).map((prior) => ({ ...prior, ...prior.own }));
    const sources = { rounds: rounds.map(toRoundSource), totals: totals.map(toRoundSource) };
    const end = {
      own: counts,
      ownValues: ownTotals.describe(),
      reporters: [...bounded.reporters],
      ...sources,
      choices: choicesOf(priors, alone),
      agreement: catalogue.agreement,
    };
    return { published: [], private: [], end };
  }

  /** Lists the rounds without this node's own part, followed by the totals of other cohorts. */
  private listEvidence(): RoundEvidence[] {
    return [...this.listRounds().rounds.map((round) => this.withoutOwn(round)), ...this.listRounds().totals];
  }

  private withoutOwn(round: KnownRound): RoundEvidence {
    const { source, layout } = round;
    const vector = round.isOurs ? this.own.readPart(roundKey(round.cluster, round.round)) : undefined;
    if (!vector || vector.length !== layout.keys.length * layout.fields.length) return round;
    const own = source.kind === 'sums' ? { ...source, own: vector } : { ...source, own: { layout, vector } };
    return { ...round, source: own };
  }
}

const getModel = (key: string): string => splitSignalKey(key).model;

const toRoundSource = ({ round, timeMs, participants, epsilon, drawnEpsilon, isOfUse }: KnownRound): RoundSource => ({
  round,
  time: new Date(timeMs).toISOString(),
  participants,
  epsilon: epsilon ?? null,
  ...(drawnEpsilon !== undefined && { drawn_epsilon: drawnEpsilon }),
  of_use: isOfUse,
});

type CellSummary = Pick<RoundHistoryPage['rounds'][number], 'state' | 'requests' | 'means'>;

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
  return {
    state: 'published',
    requests: { value, standard_error: Math.sqrt(variance) },
    means: Object.fromEntries(means) as CellSummary['means'],
  };
}

function computeMean(ratio: NoisyRatio) {
  const value = ratio.sum / ratio.count;
  return { value, standard_error: Math.sqrt(getNoiseVariance(ratio, value)) / ratio.count };
}
