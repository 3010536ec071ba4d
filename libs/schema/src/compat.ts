/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// Signals, observations and the names of model–task pairs.
export { MAX_KEY_LENGTH } from './signal/key';
export { MAX_SIGNAL_KEYS } from './signal/signal';

// Layouts: encoding signals and vectors as integers, and decoding their sums.
export { accumulate, type Accumulated, type EncodedSignal, encodeSignal, encodeValue } from './layout/encode';
export { FIELD_NAMES, fieldSpecSchema, MAX_UNITS } from './layout/fields';
export { roundLayoutSchema } from './layout/layout';
export { vectorLayoutSchema } from './layout/vector';

// Canonical CBOR, and the building blocks of messages.
export { defineMessage, type MessageOptions } from './messages/define';
export { maxPieces, protocolVersion, signedSchema } from './messages/fields';

// Messages about the fleet and its epochs.
export { type FleetDocumentsBody, role } from './messages/fleet';
export { epochCertificateSchema } from './messages/epoch';

// Messages of a round, and totals over cohorts.
export {
  abortReason,
  type AbortRequest,
  type Closing,
  decisionSchema,
  pieceSumSchema,
  type RoundPrivacy,
  sealedBoxSchema,
} from './messages/round';

// Evidence and proofs.
export { MAX_TRANSCRIPT_BYTES } from './messages/transcript';

// Aliases for names that earlier releases exported.
export { missingFieldMessage as sayWhatIsMissing } from './input';
