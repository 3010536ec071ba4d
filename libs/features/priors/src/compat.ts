/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The format of a prior, and probability distributions.
export { betaSchema, priorSchema, type PriorState, priorStateSchema, sampleBeta, sampleGamma } from './prior';
export { betaCdf, gammaCdf } from './special';

// The evidence that rounds and a router's own requests provide.
export { getSizeClass, ownStatisticsSchema } from './evidence';

// Combining evidence into priors.
export { drawnFrom } from './combine';

// Priors packs, and their export to other routers.
export {
  LITELLM_MAX_MASS,
  litellmAdaptiveSchema,
  priorProblemSchema,
  publishedPriors,
  semanticRouterSchema,
} from './pack';
