/**
 * Compares the gateway's part of recent rounds with the rest of their sums. Subtracting the part is exact, so the other
 * members' totals have all of the noise and the gateway's have none (docs/design/adr/0177).
 */
import {
  type CommonValues,
  type DisplayedQuantity,
  type OwnComparison,
  type OwnDifference,
  type PoolableRound,
  readProfileValue,
} from '@secagg/schema/internal';
import { addStrata, computeCommonMix, type Measure, type Stratum, type Totals } from './common-mix';
import {
  type Difference,
  listComparedQuantities,
  MEASURE_BY_QUANTITY,
  measureDifference,
  type Side,
} from './difference';
import { decodeModel, listOwnPairs } from './own-pairs';

/** A difference is clear at this many standard errors, which a normal error exceeds in 0.3% of the tests. */
const CLEAR_ERRORS = 3;
const LATENCIES: readonly DisplayedQuantity[] = ['latency_p50', 'latency_p95', 'avg_latency'];
/** A lower mean shows that the gateway reported no latencies, which some layouts count as 0. */
const MIN_LATENCY_S = 0.001;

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
  if (strata.length === 0) return { model, rounds: [], own: null, others: null, common_mix: {}, differences: {} };

  const { fields } = rounds[0].layout;
  const decode = ({ sums, noiseVariance }: Totals): Side | undefined => {
    const profile = decodeModel(model, rounds[0], sums, noiseVariance);
    return profile && { profile, fields, sums, noiseVariance };
  };
  const commonMix: OwnComparison['common_mix'] = {};
  const differences: OwnComparison['differences'] = {};
  for (const quantity of listComparedQuantities(fields)) {
    const measure = MEASURE_BY_QUANTITY[quantity];
    const mix = computeCommonMix(strata, fields, measure);
    const own = mix && decode(mix.own);
    const others = mix && decode(mix.others);
    if (!own || !others || isUnreported(own, measure)) continue;
    for (const shown of measure === 'latency' ? LATENCIES : [quantity]) {
      const values = readCommonValues(own, others, shown);
      if (values) commonMix[shown] = values;
    }
    const difference = measureDifference(
      { ...own, weightError: mix.weightError, variation: mix.variation },
      others,
      quantity,
    );
    if (difference) differences[quantity] = describeDifference(difference);
  }
  return {
    model,
    rounds: [...new Set(strata.map(({ round }) => round))],
    own: decode(addStrata(strata, 'own'))?.profile ?? null,
    others: decode(addStrata(strata, 'others'))?.profile ?? null,
    common_mix: commonMix,
    differences,
  };
}

function listStrata(model: string, round: PoolableRound, part: Float64Array | undefined): Stratum[] {
  const { sums, noiseVariance } = round.source;
  const pairs = listOwnPairs(round, part).filter((pair) => pair.model === model);
  return pairs.map(({ own, start }) => ({
    round: round.round,
    own,
    others: own.map((units, f) => sums[start + f] - units),
    noiseVariance,
  }));
}

const isUnreported = ({ profile }: Side, measure: Measure): boolean =>
  measure === 'latency' && (profile.estimates?.avg_latency?.value ?? 0) < MIN_LATENCY_S;

const toBound = (value: number): number | null => (Number.isFinite(value) ? value : null);

function readCommonValues(ownSide: Side, otherSide: Side, quantity: DisplayedQuantity): CommonValues | undefined {
  const own = readProfileValue(ownSide.profile, quantity);
  const others = readProfileValue(otherSide.profile, quantity);
  if (!own || !others) return undefined;
  return { own: { value: own.value, unlimited: own.unlimited }, others: { ...others, high: toBound(others.high) } };
}

const describeDifference = ({ value, low, high, score }: Difference): OwnDifference => ({
  value,
  low: toBound(low),
  high: toBound(high),
  is_clear: Math.abs(score) > CLEAR_ERRORS,
});
