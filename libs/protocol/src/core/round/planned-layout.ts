/** Derives a round's layout and sensitivity from its plan, before the noise and the word size are known. */
import { type FieldSpec, type RoundLayout, SecaggError, type VectorShape } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { createVectorLayout, getVectorSensitivity } from '@secagg/schema/internal/layout/vector';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';

export interface LayoutPlan {
  /** The catalogue of model–task pairs, sorted and without duplicates. Empty for a vector round. */
  readonly keys: readonly string[];
  /** Empty for a vector round. */
  readonly fields: readonly FieldSpec[];
  /** Set from the policy, if it signs the cluster's layout. */
  readonly input?: RoundLayout['input'];
  /** Set from the policy, if its signed layout has a version. */
  readonly layoutVersion?: RoundLayout['version'];
  /** Makes the round sum arbitrary vectors. Requires the privacy unit `router` or `example`. */
  readonly vector?: VectorShape;
  /** Ignored in a vector round. */
  readonly maxRequestsPerRouter: number;
  /** Set from the policy, if it signs pairs. */
  readonly maxRequestsPerPair?: number;
  /** Set from the policy, if it signs a minimum of routers per pair. */
  readonly pairMinimum?: RoundLayout['pair_minimum'];
  readonly maxParticipants: number;
}

interface PlannedPrivacy {
  readonly unit: PrivacyUnit;
  readonly routerClipNorm?: number;
  readonly rho: unknown;
}

/** Integer units per L2 bound. With noise, finer units would only lengthen the words and could exceed the sampler. */
const NOISY_VECTOR_UNITS = 2 ** 16;
const EXACT_VECTOR_UNITS = 2 ** 24;

/** @throws SecaggError `invalid` if the unit is `router` and the plan has neither a clip norm nor a vector. */
export function planLayout(plan: LayoutPlan & { readonly privacy: PlannedPrivacy }): {
  readonly shape: Omit<RoundLayout, 'word_bits'>;
  readonly dimension: number;
  readonly clipNorm: number;
} {
  const { unit, rho, routerClipNorm } = plan.privacy;
  const vector =
    plan.vector &&
    createVectorLayout(
      plan.vector,
      routerClipNorm ?? (rho === 'unsafe-none' ? EXACT_VECTOR_UNITS : NOISY_VECTOR_UNITS),
    );
  const shape = {
    keys: [...plan.keys],
    fields: [...plan.fields],
    ...(plan.input && { input: plan.input }),
    ...(plan.layoutVersion && { version: plan.layoutVersion }),
    ...(vector && { vector }),
    max_requests_per_router: vector ? 1 : plan.maxRequestsPerRouter,
    ...(plan.maxRequestsPerPair && { max_requests_per_pair: plan.maxRequestsPerPair }),
    ...(plan.pairMinimum && { pair_minimum: plan.pairMinimum }),
    max_participants: plan.maxParticipants,
  };
  const clipNorm = vector ? getVectorSensitivity(vector) : unit === 'request' ? requestNorm(shape) : routerClipNorm;
  if (clipNorm === undefined)
    throw new SecaggError('invalid', 'privacy unit `router` requires a clip norm', { path: 'privacy.routerClipNorm' });
  return { shape, dimension: layoutDimension(shape), clipNorm };
}
