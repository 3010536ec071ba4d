/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export {
  checkRequestSignal,
  createRequestSignalSchema,
  mergeRequestSignals,
  parseRequestSignal,
} from './signal/request-signal';
export { encodeRequestSignal, listWithheldFields, type WithheldField } from './layout/encode-request-signal';
export { MIN_ROUTERS_WITHOUT_SAMPLING, SAMPLED_ROUND_INTERVAL_MS, TRIAL_SAMPLING_PPM } from './layout/default-fields';
export { getVectorSensitivity, MAX_EXAMPLES, parseGradient } from './layout/vector';
export { describeFirstIssue } from './input';
export { type PrivacyUnit } from './messages/fields';
export { SAMPLED_ROUND_VERSION } from './messages/round';
export { getChangedRequestFactor } from './layout/request-distance';
