/** The parameters of the demo's rounds: catalogue, bounds, resolution, noise and timing. */
import { epsilonToRho } from '@secagg/dp-noise';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { type RewardObservation, signalKey } from '@secagg/schema';
import {
  buildSignedFields,
  costPerToken,
  createSignedLayout,
  defaultFields,
  KNOTS,
  MAX_WORD_BITS,
  MEASURES,
  wordBitsFor,
} from '@secagg/schema/internal';
import { type DemoOptions } from './options';

export type DemoPlan = ReturnType<typeof makePlan>;

/**
 * Bounds are public and fixed before any data is seen. Larger values are clipped. The cost bound, 80 USD per million
 * tokens, is above the price of every model in the catalogue. Noise grows with the bounds, so loose bounds reduce
 * accuracy.
 */
const LATENCY_BOUND_S = 40;
const COST_BOUND_USD_PER_TOKEN = 8e-5;
/** The resolution for rounds without noise. A coarser grid would not benefit them, and a finer one is unnecessary. */
const FINEST_UNITS = 2 ** 24;
const NOISE_UNITS = 2 ** 16;
/** A node skips the round if it is not ready to send in time, and a busy machine can pause it for seconds. */
const MIN_SEND_DELAY_MS = 4500;

const powerOfTwoFrom = (value: number): number => 2 ** Math.ceil(Math.log2(Math.max(1, value)));
const largest = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0);

/** Exact sums and the proofs of `--malicious` need linear fields. */
const hasHistograms = (options: DemoOptions): boolean => !options.unsafeNoNoise && options.malicious === 0;

function bounds(rows: readonly RewardObservation[], options: DemoOptions) {
  if (hasHistograms(options))
    return { latencyBoundSeconds: Math.max(...KNOTS.latency), costBoundUsdPerToken: Math.max(...KNOTS.cost) };
  if (!options.unsafeNoNoise)
    return { latencyBoundSeconds: LATENCY_BOUND_S, costBoundUsdPerToken: COST_BOUND_USD_PER_TOKEN };
  // Without noise the aggregate must equal the true values, so widen the bounds to avoid clipping.
  const latency = largest(rows.map((row) => row.latency_s));
  const cost = largest(rows.map((row) => costPerToken(row) ?? 0));
  return {
    latencyBoundSeconds: Math.max(LATENCY_BOUND_S, Math.ceil(latency)),
    costBoundUsdPerToken: cost <= COST_BOUND_USD_PER_TOKEN ? COST_BOUND_USD_PER_TOKEN : cost * 1.001,
  };
}

export function makePlan(rows: readonly RewardObservation[], options: DemoOptions) {
  const keys = [...new Set(rows.map((row) => signalKey(row.model, row.task)))].sort();
  const optional = {
    quality: rows.some((row) => row.quality !== undefined),
    cost: rows.some((row) => costPerToken(row) !== undefined),
  };
  // Rows from killed routers carry over to later rounds, so one round may have to include all of a router's rows.
  const maxRequestsPerRouter = powerOfTwoFrom(Math.max(1024, Math.ceil(rows.length / options.routers)));
  const declared = bounds(rows, options);
  const fieldOptionsWith = (unitsPerRequest: number) => ({ ...declared, ...optional, unitsPerRequest });
  let units = options.unsafeNoNoise ? FINEST_UNITS : NOISE_UNITS;
  const fits = () =>
    wordBitsFor({
      fields: defaultFields(fieldOptionsWith(units)),
      max_requests_per_router: maxRequestsPerRouter,
      max_participants: options.routers,
      noiseStdDevUnits: 0,
    }) <= MAX_WORD_BITS;
  while (options.unsafeNoNoise && units > 16 && !fits()) units /= 2;
  const fieldOptions = fieldOptionsWith(units);
  const measures = MEASURES.filter((measure) => measure.count === 'samples' || optional[measure.name]).map(
    ({ policyName }) => policyName,
  );
  const layout = hasHistograms(options) ? createSignedLayout({ measures, suites: [suiteUnderTest()] }) : undefined;
  const fields = layout ? buildSignedFields(layout) : defaultFields(fieldOptions);
  const deltaInverse = Math.round(1 / options.delta);
  const sendDelayMs = Math.max(MIN_SEND_DELAY_MS, 1500 + Math.ceil(maxRequestsPerRouter / 5));
  const dropped = options.drop + options.dropCommittee;
  // A round closes as soon as all routers have contributed. If a router is dropped or rejected, the round waits for its
  // deadline, so keep that short.
  let collectingMs = 30_000 + 500 * options.routers;
  if (dropped > 0) collectingMs = 4000 + 100 * options.routers;
  if (options.malicious > 0) collectingMs = 4000 + 100 * options.routers + 1000 * options.malicious;
  return {
    keys,
    layout,
    fieldOptions,
    maxRequestsPerRouter,
    /** A round may have to include all of a router's observations. Higher limits would delay the send time. */
    nodeLimits: {
      maxRequestsPerRound: Math.min(1_000_000, maxRequestsPerRouter),
      maxObservations: Math.max(10_000, 2 * maxRequestsPerRouter),
    },
    /** The maximum zCDP cost of a round. */
    rho: epsilonToRho(options.epsilon, 1 / deltaInverse),
    deltaInverse,
    sendDelayMs,
    durationMs: sendDelayMs + collectingMs,
    /** The number of rows whose latency or cost exceeds its bound. */
    rowsPastBounds: rows.filter(
      (row) => row.latency_s > declared.latencyBoundSeconds || (costPerToken(row) ?? 0) > declared.costBoundUsdPerToken,
    ).length,
    /** The largest rounding error of each mean without noise: half of its field's integer unit. */
    resolution: Object.fromEntries(
      fields.flatMap(({ name, scale }) =>
        MEASURES.flatMap((measure) => (measure.name === name ? [[measure.mean, 0.5 / scale]] : [])),
      ),
    ),
  };
}
