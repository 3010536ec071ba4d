/**
 * Routing policies. They either sample from the belief about each model (Thompson sampling, see docs/priors.md) or
 * serve as baselines that do not learn.
 */
import { epsilonToRho } from '@secagg/dp-noise';
import {
  addStatistics,
  type Catalogue,
  catalogueOf,
  drawnFrom,
  EXPLORATION,
  noOwnStatistics,
  type OwnBucket,
  type OwnStatistics,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  sampleBeta,
  statisticsOf,
  type SummedRound,
} from '@secagg/priors';
import { defaultFields, joinKey, type RewardObservation } from '@secagg/schema';
import { uniform } from '@secagg/sandbox/random';
import { DELTA_INVERSE } from '../checked-fleet';
import { type CheckedRound, CheckedRounds } from '../checked-rounds';
import { lateRouters, type Policy, type Trial } from './play';

/** A baseline that knows the true success rates. */
export const oracle = ({ outcomes }: Trial): Policy => ({
  choose: (_router, { task }, models, worth) =>
    best(models, (model) => worth(model, outcomes.truth[model][task].score)),
});

/** A baseline that always uses one model, or the first available model until that one is released. */
export const always = (model: number): Policy => ({
  choose: (_router, _request, models) => (models.includes(model) ? model : models[0]),
});

/** Returns the model with the highest value. Ties go to the first. */
const best = (models: readonly number[], worth: (model: number) => number): number => {
  const worths = models.map(worth);
  return models[worths.indexOf(Math.max(...worths))];
};

/** Time between rounds. It matters because older evidence has less weight (docs/priors-model.md, "Evidence"). */
const ROUND_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);
const options = priorOptionsSchema.parse({});

type Beta = Prior['success'];
type Seen = readonly (readonly RewardObservation[] | undefined)[];

/** Thompson sampling over the routers' beliefs. `evidence` returns everything known at the start of a round. */
class ThompsonPolicy implements Policy {
  private round = 0;
  private readonly keys: readonly string[];
  /** Each router's knowledge at the start of the round. */
  private catalogues = new Map<number, Catalogue>();
  private believed = new Map<string, Beta>();
  /** Outcomes in the current round, by router and model–task pair. A router sees its own outcomes immediately. */
  private fresh = new Map<string, { successes: number; failures: number }>();

  constructor(
    private readonly world: Trial,
    private readonly know: EvidenceSource,
  ) {
    this.keys = listKeys(world);
  }

  choose(
    router: number,
    { task, dice }: Parameters<Policy['choose']>[1],
    models: readonly number[],
    worth: Parameters<Policy['choose']>[3],
  ): number {
    const { models: names, tasks } = this.world.outcomes;
    const next = uniform(dice);
    // Sample every model, even unavailable ones, so that the random sequence does not depend on availability.
    const draws = names.map((model) => {
      const { alpha, beta } = this.belief(router, joinKey(model, tasks[task]));
      return sampleBeta(alpha, beta, next);
    });
    return best(models, (model) => worth(model, draws[model]));
  }

  seen(router: number, { model, task, success }: RewardObservation): void {
    const name = `${router} ${joinKey(model, task)}`;
    const before = this.fresh.get(name) ?? { successes: 0, failures: 0 };
    this.fresh.set(name, {
      successes: before.successes + Number(success),
      failures: before.failures + Number(!success),
    });
  }

  roundOver(observations: Seen): void {
    this.know.learn(observations, START_MS + this.round * ROUND_MS);
    this.round++;
    this.catalogues = new Map();
    this.believed = new Map();
    this.fresh = new Map();
  }

  /** Returns the distribution from which a success rate is sampled. */
  private belief(router: number, key: string): Beta {
    const name = `${router} ${key}`;
    const nowMs = START_MS + this.round * ROUND_MS;
    const { rounds, own } = this.know.evidence(router);
    const catalogue = this.catalogues.get(router) ?? catalogueOf(this.keys, { rounds, own, nowMs }, options);
    this.catalogues.set(router, catalogue);
    const before =
      this.believed.get(name) ??
      priorOf(key, { rounds, own: own(key), nowMs, isListed: true, catalogue }, options).success;
    this.believed.set(name, before);
    const { successes, failures } = this.fresh.get(name) ?? { successes: 0, failures: 0 };
    const now = { alpha: before.alpha + successes, beta: before.beta + failures };
    return drawnFrom(now, EXPLORATION, catalogue.others.get(key));
  }
}

const listKeys = ({ outcomes: { models, tasks } }: Trial): string[] =>
  models.flatMap((model) => tasks.map((task) => joinKey(model, task)));

interface EvidenceSource {
  evidence(router: number): {
    readonly rounds: readonly RoundEvidence[];
    readonly own: (key: string) => readonly OwnBucket[];
  };
  learn(observations: Seen, timeMs: number): void;
}

/** Exact request statistics per model–task pair. */
class Buckets {
  private readonly byKey = new Map<string, OwnBucket[]>();

  readonly of = (key: string): readonly OwnBucket[] => this.byKey.get(key) ?? [];

  add(observations: readonly RewardObservation[], timeMs: number): void {
    const sums = new Map<string, OwnStatistics>();
    for (const observation of observations) {
      const key = joinKey(observation.model, observation.task);
      sums.set(key, addStatistics(sums.get(key) ?? noOwnStatistics, onlySuccess(observation)));
    }
    for (const [key, statistics] of sums) this.byKey.set(key, [...this.of(key), { timeMs, statistics }]);
  }
}

/** Keeps only the success counts. Costs are known and choices use no other statistic, so this saves time. */
const onlySuccess = (observation: RewardObservation): OwnStatistics => {
  const { count, successes } = statisticsOf(observation);
  return { ...noOwnStatistics, count, successes };
};

/** Learns only from each router's own requests. */
export function local(world: Trial): Policy {
  const own = Array.from({ length: world.options.routers }, () => new Buckets());
  return new ThompsonPolicy(world, {
    evidence: (router) => ({ rounds: [], own: own[router].of }),
    learn: (observations, timeMs) => observations.forEach((seen, router) => own[router].add(seen ?? [], timeMs)),
  });
}

/** Learns from the plaintext requests of all routers after each round. */
export function pooled(world: Trial): Policy {
  const all = new Buckets();
  return new ThompsonPolicy(world, {
    evidence: () => ({ rounds: [], own: all.of }),
    learn: (observations, timeMs) =>
      all.add(
        observations.flatMap((seen) => seen ?? []),
        timeMs,
      ),
  });
}

/** Returns the zCDP cost per round if `rounds` rounds cost `epsilon` in total. */
export const getRhoPerRound = (epsilon: number, rounds: number): number =>
  epsilonToRho(epsilon, 1 / DELTA_INVERSE) / rounds;

/** Latency is a mandatory field but does not affect choices, so it gets a low weight. */
const FIELDS = defaultFields({ weights: { latency: 1 / 16 } });

/**
 * Learns from protocol rounds and from each router's own requests, without counting a request twice. `countNoise`
 * returns the standard deviation of the noise on a request count, summed over all rounds so far.
 */
export function federated(
  world: Trial,
  epsilon: number,
  seed?: string,
  drawNoise = false,
): Policy & { readonly countNoise: () => number } {
  const { options: play } = world;
  const rounds = new CheckedRounds({
    routers: play.routers,
    minParticipants: play.routers - lateRouters(play),
    keys: listKeys(world),
    fields: FIELDS,
    maxRequests: play.requests,
    rho: getRhoPerRound(epsilon, play.rounds),
    seed,
    drawNoise,
  });
  const own = Array.from({ length: play.routers }, () => new Buckets());
  const roundEvidence = own.map((): RoundEvidence[] => []);
  let variance = 0;
  const policy = new ThompsonPolicy(world, {
    evidence: (router) => ({ rounds: roundEvidence[router], own: own[router].of }),
    learn: (observations, timeMs) => {
      const round = rounds.run(observations);
      const sums = extractSuccesses(round);
      variance += round.noiseVariance;
      observations.forEach((seen, router) => {
        own[router].add(seen ?? [], timeMs);
        const vector = round.vectors[router];
        roundEvidence[router].push({
          cluster: rounds.cluster,
          round: roundEvidence[router].length + 1,
          timeMs,
          participants: round.participants,
          epsilon,
          source: vector ? { ...sums, own: columns(round.layout, vector) } : sums,
        });
      });
    },
  });
  const { scale } = FIELDS.find(({ name }) => name === 'samples') as (typeof FIELDS)[number];
  return Object.assign(policy, { countNoise: () => Math.sqrt(variance) / scale });
}

const isNeeded = ({ name }: { readonly name: string }): boolean => name === 'samples' || name === 'successes';

const extractSuccesses = ({ layout, sums, noiseVariance }: CheckedRound): SummedRound => ({
  kind: 'sums',
  layout: { keys: layout.keys, fields: layout.fields.filter(isNeeded) },
  sums: columns(layout, sums),
  noiseVariance,
});

/** Extracts the required fields of each model–task pair from a vector. */
function columns({ keys, fields }: CheckedRound['layout'], vector: Float64Array): Float64Array {
  const kept = fields.flatMap((field, i) => (isNeeded(field) ? [i] : []));
  return Float64Array.from(keys.flatMap((_, k) => kept.map((i) => vector[k * fields.length + i])));
}
