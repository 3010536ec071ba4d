/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { signalReceiptSchema, type SignalStatus } from './router-node/signals';
