/** Computes a pair's values from all calls of the week or of a longer span, without limits, minimums or noise. */
import { MEASURES, type MeasureSpec } from '@secagg/schema/internal/signal/measures';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { type CallTable, locateMeasure } from './call-table';
import { findQuantile, type Sample } from './quantile';
import { type SimulatedWeek } from './simulate-week';

export interface PairTruth {
  /** In the units of a signal. A quantity is absent if no call has its measure. */
  readonly values: Partial<Record<DisplayedQuantity, number>>;
  /** The number of the fleet's requests and routers that have each measure, by its name in the policy. */
  readonly supply: Readonly<Record<string, { readonly requests: number; readonly routers: number }>>;
  /** True if a log with calls of the pair does not show its success rate, so that the simulated one is wrong too. */
  readonly hasUnknownSuccess: boolean;
}

const SUCCESS = locateMeasure('successes');
const OMITS_FAILURES = MEASURES.map(({ histogram }: MeasureSpec) => histogram?.omitsFailures === true);

const sumSamples = (samples: readonly Sample[], read: (values: Float32Array) => number): number =>
  samples.reduce((sum, { values, routers }) => sum + routers * read(values), 0);
const countValues = (samples: readonly Sample[]): number => sumSamples(samples, ({ length }) => length);

export function computeTruth(simulated: SimulatedWeek, pair: number): PairTruth {
  const { sources, traffic, result, week } = simulated;
  const { key, requests, spanRounds } = traffic[pair];
  const values: PairTruth['values'] = { total_samples: requests };
  const supply: Record<string, PairTruth['supply'][string]> = {};
  for (const [index, measure] of MEASURES.entries()) {
    const ofWeek = readSpan(simulated, pair, index, week.rounds);
    const routers = sumSamples(ofWeek, () => 1);
    supply[measure.policyName] = { requests: Math.round(week.repeats * countValues(ofWeek)), routers };
    const rounds = spanRounds[measure.name === 'quality' ? 'scores' : 'requests'];
    const samples = rounds === week.rounds ? ofWeek : readSpan(simulated, pair, index, rounds);
    if (samples.length === 0) continue;
    if (measure.name === 'successes' && spanRounds.requests > week.rounds)
      values.total_samples = Math.round(week.repeats * countValues(samples));
    // The table defines the mean latency with a cap.
    const cap =
      (measure.name === 'latency' && Object.hasOwn(result.details, key) && result.details[key].latency_limit_s) ||
      Infinity;
    for (const quantity of measure.quantities)
      values[quantity.name] = 'rank' in quantity ? findQuantile(samples, quantity.rank) : computeMean(samples, cap);
  }
  const hasUnknownSuccess = sources.some(
    ({ calls }) => calls.log.account.unknownSuccess !== undefined && calls.list(pair).length > 0,
  );
  if (hasUnknownSuccess) delete values.success_rate;
  return { values, supply, hasUnknownSuccess };
}

/** Returns the samples of the latest rounds. A span that exceeds the logs repeats them, which raises their weights. */
function readSpan({ sources, week }: SimulatedWeek, pair: number, measure: number, rounds: number): Sample[] {
  const { loggedRounds } = week;
  const [times, rest] = [Math.floor(rounds / loggedRounds), rounds % loggedRounds];
  const samples = sources.flatMap(({ calls, routers }) => {
    const read = (from: number, to: number, weight: number): Sample => ({
      values: readValues(calls.log.calls, calls.list(pair, from, to), measure),
      routers: weight * routers,
    });
    return [read(0, rest, times + 1), ...(times > 0 ? [read(rest, loggedRounds, times)] : [])];
  });
  return samples.filter(({ values }) => values.length > 0);
}

function readValues(table: CallTable, rows: Uint32Array, measure: number): Float32Array {
  const values = new Float32Array(rows.length);
  const omitsFailures = OMITS_FAILURES[measure];
  let length = 0;
  for (let i = 0; i < rows.length; i++) {
    const value = table.getValue(rows[i], measure);
    if (!Number.isNaN(value) && !(omitsFailures && table.getValue(rows[i], SUCCESS) === 0)) values[length++] = value;
  }
  return values.subarray(0, length);
}

const computeMean = (samples: readonly Sample[], cap: number): number =>
  sumSamples(samples, (values) => {
    let sum = 0;
    for (let i = 0; i < values.length; i++) sum += Math.min(values[i], cap);
    return sum;
  }) / countValues(samples);
