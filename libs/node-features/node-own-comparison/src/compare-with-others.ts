/**
 * Compares the gateway's part of recent rounds with the rest of their sums. Subtracting the part is exact, so the other
 * members' totals have all of the noise and the gateway's have none (docs/design/adr/0177).
 */
import { readProfileValue } from '@secagg/schema/internal/layout/displayed-values';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { listClosedOffsets } from '@secagg/schema/internal/layout/presence';
import { estimateScoreBias } from '@secagg/schema/internal/layout/selection-bias';
import { computeBonferroniLimit } from '@secagg/schema/internal/normal-quantile';
import {
  type CommonValues,
  type OwnComparison,
  type OwnDifference,
  type OwnTaskComparison,
} from '@secagg/schema/internal/own-values';
import { type MeasureName } from '@secagg/schema/internal/signal/measures';
import { type DisplayedQuantity, QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { addStrata, computeCommonMix, type Stratum, type Totals } from './common-mix';
import {
  type ComparedQuantity,
  type Difference,
  getMeasure,
  isClipped,
  listComparedQuantities,
  measureDifference,
  type Side,
} from './difference';
import { decodeModel, listOwnPairs } from './own-pairs';

/** A normal error exceeds three standard errors with this probability. The tasks of a model share it. */
const FALSE_POSITIVE_RATE = 0.0027;
/** Tasks can differ tenfold in these measures. The median of their mixture can then hide a large change in either. */
const TASK_MEASURES: readonly MeasureName[] = ['latency', 'speed'];
/** A lower mean shows that the gateway reported no latencies, which some layouts count as 0. */
const MIN_LATENCY_S = 0.001;

/** The results for some strata of one model, by the name of the quantity. */
interface Measurements {
  readonly commonMix: OwnComparison['common_mix'];
  readonly differences: ReadonlyMap<ComparedQuantity, Difference & Pick<Sides, 'isCarried'>>;
}

/** One task's served comparison, and the differences from which it was derived. */
export interface TaskResult {
  readonly comparison: OwnTaskComparison;
  readonly measured: Measurements['differences'];
}

/** Both sides of one measure, with a common mix. */
interface Sides {
  readonly own: Side;
  readonly others: Side;
  readonly weightError: number;
  readonly isCarried: boolean;
}

type Decode = (totals: Totals) => Side | undefined;

/**
 * Uses only the open pairs in which the gateway had requests, because other pairs and rounds have other conditions.
 * @param rounds compatible rounds, latest first
 * @param readPart returns the gateway's vector, or undefined if the round's sums have none
 */
export function compareWithOthers<Round extends PoolableRound>(
  model: string,
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
): OwnComparison {
  const strata = rounds.flatMap((round) => listStrata(model, round, readPart(round)));
  if (strata.length === 0)
    return { model, rounds: [], own: null, others: null, common_mix: {}, differences: {}, tasks: [] };

  const [latest] = rounds;
  const decode = createDecoder(model, latest);
  const { commonMix, differences } = measureStrata(model, latest, strata, listComparedQuantities(latest.layout.fields));
  const sinceMs = Math.min(...strata.flatMap(({ spans = {} }) => Object.values(spans)));
  return {
    model,
    rounds: [...new Set(strata.map(({ round }) => round))],
    ...(Number.isFinite(sinceMs) && { carried_since: new Date(sinceMs).toISOString() }),
    own: decode(addStrata(strata, 'own'))?.profile ?? null,
    others: decode(addStrata(strata, 'others'))?.profile ?? null,
    common_mix: commonMix,
    differences: describeDifferences(differences),
    tasks: compareTasks(model, latest, strata, TASK_MEASURES).map(({ comparison }) => comparison),
  };
}

/** Returns only some of the `differences` of {@link compareWithOthers}, which takes much less time. */
export function listDifferences<Round extends PoolableRound>(
  model: string,
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
  quantities: readonly ComparedQuantity[],
): OwnComparison['differences'] {
  const strata = rounds.flatMap((round) => listStrata(model, round, readPart(round)));
  return strata.length > 0 ? describeDifferences(measureStrata(model, rounds[0], strata, quantities).differences) : {};
}

/** Returns only the latencies in the `tasks` of {@link compareWithOthers}, which takes much less time. */
export function compareTaskLatencies<Round extends PoolableRound>(
  model: string,
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
): TaskResult[] {
  const strata = rounds.flatMap((round) => listStrata(model, round, readPart(round)));
  return strata.length > 0 ? compareTasks(model, rounds[0], strata, ['latency']) : [];
}

/** Returns the task with the most requests of the gateway first. */
function compareTasks(
  model: string,
  latest: PoolableRound,
  strata: readonly Stratum[],
  measures: readonly MeasureName[],
): TaskResult[] {
  const quantities = listComparedQuantities(latest.layout.fields).filter((quantity) =>
    measures.includes(getMeasure(quantity)),
  );
  const byTask = new Map<string, Stratum[]>(strata.map(({ task }) => [task, []]));
  for (const stratum of strata) byTask.get(stratum.task)?.push(stratum);
  // The first field counts the requests.
  const countUnits = (group: readonly Stratum[]): number => group.reduce((sum, { own }) => sum + own[0], 0);
  const tasks = [...byTask]
    .sort(([, a], [, b]) => countUnits(b) - countUnits(a))
    .map(([task, group]) => ({ task, ...measureStrata(model, latest, group, quantities) }));
  const tests = new Map(
    quantities.map((quantity) => [quantity, tasks.filter(({ differences }) => differences.has(quantity)).length]),
  );
  return tasks.map(({ task, commonMix, differences }) => ({
    comparison: { task, common_mix: commonMix, differences: describeDifferences(differences, tests) },
    measured: differences,
  }));
}

const createDecoder =
  (model: string, round: PoolableRound): Decode =>
  ({ sums, noiseVariance }) => {
    const profile = decodeModel(model, round, sums, noiseVariance);
    return profile && { profile, fields: round.layout.fields, sums, noiseVariance };
  };

/** @param latest the round whose fields the strata have */
function measureStrata(
  model: string,
  latest: PoolableRound,
  strata: readonly Stratum[],
  quantities: readonly ComparedQuantity[],
): Measurements {
  const decode = createDecoder(model, latest);
  const commonMix: Measurements['commonMix'] = {};
  const differences = new Map<ComparedQuantity, Difference & Pick<Sides, 'isCarried'>>();
  for (const quantity of quantities) {
    const measure = getMeasure(quantity);
    const sides = mixSides(strata, latest, measure, decode);
    if (!sides) continue;
    const { own, others, weightError, isCarried } = sides;
    for (const { name: shown } of QUANTITIES.filter((entry) => entry.measure === measure)) {
      const values = readCommonValues(own, others, shown);
      if (values) commonMix[shown] = values;
    }
    const difference = measureDifference({ ...own, weightError }, others, quantity);
    if (difference) differences.set(quantity, { ...difference, isCarried });
  }
  return { commonMix, differences };
}

/**
 * Uses carried values only if the others are not enough. The two sides can have used a model in different parts of a
 * span, so a change of the model would look like a difference between them.
 */
function mixSides(
  strata: readonly Stratum[],
  { layout }: PoolableRound,
  measure: MeasureName,
  decode: Decode,
): Sides | undefined {
  const mixStrata = (selected: readonly Stratum[], isCarried: boolean): Sides | undefined => {
    const mix = selected.length > 0 ? computeCommonMix(selected, layout.fields, measure) : undefined;
    const [own, others] = mix ? [decode(mix.own), decode(mix.others)] : [];
    if (!mix || !own || !others || isUnreported(own, measure)) return undefined;
    return { own, others, weightError: mix.weightError, isCarried };
  };
  const single = strata.filter(({ spans }) => spans?.[measure === 'quality' ? 'scores' : 'requests'] === undefined);
  return mixStrata(single, false) ?? (single.length < strata.length ? mixStrata(strata, true) : undefined);
}

/** A measure that remained encrypted is absent on both sides, because the gateway's part cannot be subtracted from it. */
function listStrata(model: string, round: PoolableRound, part: Float64Array | undefined): Stratum[] {
  const { layout, source } = round;
  const { sums, noiseVariance } = source;
  const scores = layout.fields.findIndex(({ name }) => name === 'quality_samples');
  return listOwnPairs(round, part, model).map(({ key, task, own: contributed, start }) => {
    const index = start / layout.fields.length;
    const closed = listClosedOffsets(layout, sums, index);
    const own = contributed.map((units, f) => (closed.includes(f) ? 0 : units));
    const others = own.map((units, f) => sums[start + f] - units);
    if (scores >= 0) others[scores] -= Math.round(estimateScoreBias(layout, source, index));
    return { round: round.round, task, spans: round.spans?.[key], own, others, noiseVariance };
  });
}

const isUnreported = ({ profile }: Side, measure: MeasureName): boolean =>
  measure === 'latency' && (profile.estimates?.avg_latency?.value ?? 0) < MIN_LATENCY_S;

const toBound = (value: number): number | null => (Number.isFinite(value) ? value : null);

function readCommonValues(ownSide: Side, otherSide: Side, quantity: DisplayedQuantity): CommonValues | undefined {
  const own = readProfileValue(ownSide.profile, quantity);
  const others = readProfileValue(otherSide.profile, quantity);
  if (!own || !others) return undefined;
  const bound = isClipped(ownSide, quantity) && { is_lower_bound: true };
  return {
    own: { value: own.value, unlimited: own.unlimited, ...bound },
    others: { ...others, high: toBound(others.high) },
  };
}

/** @param tests the number of tasks in which each quantity is tested. The default is one test. */
function describeDifferences(
  differences: Measurements['differences'],
  tests?: ReadonlyMap<ComparedQuantity, number>,
): Record<string, OwnDifference> {
  const entries = [...differences].map(([quantity, { value, low, high, score, isCarried }]) => {
    const limit = computeBonferroniLimit(FALSE_POSITIVE_RATE, tests?.get(quantity) ?? 1);
    const verdict = isCarried ? { is_clear: false, is_carried: true as const } : { is_clear: Math.abs(score) > limit };
    return [quantity, { value, low: toBound(low), high: toBound(high), ...verdict }] as const;
  });
  return Object.fromEntries(entries);
}
