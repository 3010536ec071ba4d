/** The parameters of the demo's rounds: catalogue, bounds, resolution, noise and timing. */
import { epsilonToRho } from '@secagg/dp-noise';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { type RewardObservation, signalKey } from '@secagg/schema';
import { KNOTS } from '@secagg/schema/internal/layout/histogram';
import { buildSignedFields, getSignedBounds } from '@secagg/schema/internal/layout/signed-layout';
import { SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import { costPerToken } from '@secagg/schema/internal/signal/request-values';
import { type DemoOptions } from './options';
import { choosePairTerms, type PairChoices } from './signed-pairs';

export type DemoPlan = ReturnType<typeof makePlan>;

/** A node skips the round if it is not ready to send in time, and a busy machine can pause it for seconds. */
const MIN_SEND_DELAY_MS = 4500;
const HISTOGRAM_BOUNDS = { latency: Math.max(...KNOTS.latency), cost: Math.max(...KNOTS.cost) };

/** @throws SecaggError `invalid` if a policy cannot list the rows' models and tasks. */
export function makePlan(
  rows: readonly RewardObservation[],
  options: DemoOptions,
  choices: Pick<PairChoices, 'proofs' | 'largestPair'> = {},
) {
  // Only the suite `pad` has proofs.
  const suite = options.malicious > 0 ? 'pad' : suiteUnderTest();
  const deltaInverse = Math.round(1 / options.delta);
  const rho = epsilonToRho(options.epsilon, 1 / deltaInverse);
  const { layout, nodeLimits } = choosePairTerms(rows, options, { ...choices, suite, rho });
  const bounds = layout.input === 'signals' ? getSignedBounds(layout) : HISTOGRAM_BOUNDS;
  const sendDelayMs = Math.max(MIN_SEND_DELAY_MS, 1500 + Math.ceil(rows.length / options.routers / 5));
  const dropped = options.drop + options.dropCommittee;
  // A round closes as soon as all routers have contributed. If a router is dropped or rejected, the round waits for its
  // deadline, so keep that short.
  let collectingMs = 30_000 + 500 * options.routers;
  if (dropped > 0) collectingMs = 4000 + 100 * options.routers;
  if (options.malicious > 0) collectingMs = 4000 + 100 * options.routers + 1000 * options.malicious;
  return {
    /** The model–task pairs that have rows. The policy signs every combination of their models and tasks. */
    keys: [...new Set(rows.map((row) => signalKey(row.model, row.task)))].sort(),
    suite,
    layout,
    nodeLimits,
    /** The highest latency in seconds, and the highest cost in USD per token. Larger values are clipped. */
    bounds,
    /** The maximum zCDP cost of a round. */
    rho,
    deltaInverse,
    sendDelayMs,
    durationMs: sendDelayMs + collectingMs,
    /** The number of rows whose latency or cost exceeds its bound. */
    rowsPastBounds: rows.filter(
      (row) => (row.latency_s ?? 0) > bounds.latency || (costPerToken(row) ?? 0) > bounds.cost,
    ).length,
    /** The largest rounding error of each mean without noise: half of its field's integer unit. */
    resolution: Object.fromEntries(
      buildSignedFields(layout).flatMap(({ name, scale }) =>
        SIGNAL_MEASURES.flatMap((measure) => (measure.name === name ? [[measure.mean, 0.5 / scale]] : [])),
      ),
    ),
  };
}
