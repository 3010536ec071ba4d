export * from './accumulator';
export { aggregateRewardSignals, signalFromObservations, type SignalHeader } from './aggregate';
export { createClusterHash } from './cluster-hash';
export * from './key';
export * from './observation';
export { parseSignal } from './parse-signal';
export * from './request-signal';
export { FederatedRewardSignal, RewardSignal } from './signal';
