/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { signalReceiptSchema, type SignalStatus } from './router-node/signals';
export { parseRetryAfter } from './http/backoff';
export { readBody } from './http/response-body';
export { createDispatcher } from './http/transport';
export { fleetRegressionsSchema } from './regressions';
export { serveSignal } from './serve-signal';
export { computeFleetEtag } from './coordinator/fleet-etag';
