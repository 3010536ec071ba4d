/**
 * Replaces the parts of a private prior that the gateway's own requests contradict. A prior pools all members' requests
 * as if they were the gateway's own, although workloads and hosts differ (docs/design/adr/0177).
 */
import { summariseBeta } from './combine';
import { type Measure, MEASURES } from './evidence';
import { getMinEstimate } from './posteriors';
import { type Estimates, type Prior, selectEstimates } from './prior';

/**
 * A pair needs this many own scores to confirm the fleet's proposal, and this many own requests to replace its rates.
 */
export const MIN_OWN_EVIDENCE = 10;
/** Estimates contradict each other if they differ by this many standard deviations. */
const CONTRADICTION_DEVIATIONS = 3;
/** With this many own values, the fleet adds so little that its estimate is used only if it covers the gateway's. */
const AMPLE_OWN_EVIDENCE = 200;
/** A latency or cost with a larger relative error rests on few values, even if the pair has many requests. */
const MAX_AMPLE_ERROR = 0.25;
/** From ten values of zero, an estimate is within this factor of the lowest possible estimate. */
const MIN_ESTIMATE_FACTOR = 1.2;

type Moments = ReturnType<typeof summariseBeta>;

/** The fields that describe each measure. */
const FIELDS = {
  success: ['success', 'draw', 'mass'],
  latency: ['latency_s'],
  quality: ['quality', 'scores'],
  cost: ['cost_usd_per_token'],
} as const satisfies Record<Measure, readonly (keyof Estimates)[]>;

const readMoments = (estimates: Estimates, measure: Measure): Moments | null =>
  measure === 'success' ? summariseBeta(estimates.success) : estimates[FIELDS[measure][0]];

/** Returns whether two estimates of a measure differ by more than their errors explain. */
export function contradicts(first: Estimates, second: Estimates, measure: Measure): boolean {
  const a = readMoments(first, measure);
  const b = readMoments(second, measure);
  return (
    a !== null &&
    b !== null &&
    (a.mean - b.mean) ** 2 > CONTRADICTION_DEVIATIONS ** 2 * (a.standard_deviation ** 2 + b.standard_deviation ** 2)
  );
}

/**
 * Counts the values behind an own estimate. Unlike `own_requests`, it ignores expired requests if there are newer ones.
 */
function countOwnValues(prior: Prior, own: Estimates, measure: Measure): number {
  if (measure === 'quality') return own.scores ?? 0;
  // The model may have changed since the gateway last used it.
  if (own.state === 'expired' && prior.state !== 'expired') return 0;
  return Math.min(prior.own_requests, own.mass);
}

function isOwnBetter(prior: Prior, own: Estimates, measure: Measure): boolean {
  const pooled = readMoments(prior, measure);
  const alone = readMoments(own, measure);
  const count = countOwnValues(prior, own, measure);
  if (!pooled || !alone || count < MIN_OWN_EVIDENCE) return false;
  const isRate = measure === 'success' || measure === 'quality';
  // The two estimates have different lower limits, so they differ even if a model is free for every member.
  if (!isRate && Math.max(pooled.mean, alone.mean) < MIN_ESTIMATE_FACTOR * getMinEstimate(measure)) return false;
  if (contradicts(prior, own, measure)) return true;
  const isAmple = count >= AMPLE_OWN_EVIDENCE && (isRate || alone.standard_deviation <= MAX_AMPLE_ERROR * alone.mean);
  // A uniform prior moves an estimated rate by up to 1 / count from the observed one, which the interval must also
  // cover.
  const shift = measure === 'success' ? 1 / count : 0;
  return isAmple && Math.abs(alone.mean - pooled.mean) + shift > 1.96 * pooled.standard_deviation;
}

/** Returns the prior to show or export. It is the same object if the gateway's requests contradict no measure. */
export function preferOwnEstimates(prior: Prior): Prior {
  const { own } = prior;
  const measures = own ? MEASURES.filter((measure) => isOwnBetter(prior, own, measure)) : [];
  if (!own || measures.length === 0) return prior;
  const fields = measures.flatMap((measure) => FIELDS[measure]).filter((field) => field in prior);
  return {
    ...prior,
    ...Object.fromEntries(fields.map((field) => [field, own[field]])),
    from: `${prior.from}; only own requests for ${measures.join(', ')}`,
    own_measures: measures,
    pooled: selectEstimates(prior),
  };
}

/** Reverses `preferOwnEstimates`, because routing applies its own rule to the pooled and the own estimates. */
export function restorePooledEstimates(prior: Prior): Prior {
  if (!prior.pooled) return prior;
  const restored = { ...prior, ...prior.pooled };
  delete restored.pooled;
  delete restored.own_measures;
  return restored;
}
