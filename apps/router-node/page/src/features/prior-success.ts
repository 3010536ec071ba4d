import { type Prior } from '@secagg/priors';
import { type Estimate } from '@secagg/dashboard/parts/format';
import { toEstimate } from '@secagg/dashboard/parts/measures';

/** Avoids the Beta distribution's own standard deviation, which is almost 0 until the first failure. */
export function estimateSuccess({ alpha, beta }: Prior['success']): Estimate {
  return toEstimate('success_rate', [alpha / (alpha + beta), 0], alpha + beta);
}
