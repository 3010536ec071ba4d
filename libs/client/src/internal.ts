/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { signalReceiptSchema, type SignalStatus } from './router-node/signals';
export { parseRetryAfter } from './http/backoff';
export { createDispatcher, readBody } from './http/transport';
export { ContactTracker } from './coordinator/contact-tracker';
export { RetentionClock } from './coordinator/retention-clock';
export { ANSWER_STEP_MS, EPOCH_STEP_MS, getStepMs, WorkPollTiming } from './coordinator/step-deadlines';
export { fleetRegressionsSchema } from './regressions';
export { serveSignal } from './serve-signal';
