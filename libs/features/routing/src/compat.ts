/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The pipeline's defaults, and the formats of its requests, responses and status.
export {
  conversationSchema,
  failureCauseSchema,
  type Health,
  healthSchema,
  type ModelHealth,
  modelHealthSchema,
  type Preference,
  preferenceSchema,
  priceSchema,
  routeEntrySchema,
  type RouteReason,
  routeReasonSchema,
} from './schemas';

// Scoring candidates.
export { SCORED_SHARE } from '@secagg/priors/internal';
