export { RouterNodeClient, type RouterNodeClientOptions } from './router-node/router-node-client';
export { sumClippedExamples } from './router-node/clip-examples';
export { LocalPriors } from './router-node/local-priors';
export { type IngestAnswer, type RequestRank, type RequestRankAnswer } from './router-node/replies';
export { type SignalReceipt } from './router-node/signals';
export { type RouterNodeStatus } from './router-node/status';
export type { VectorAggregate, VectorOptions, VectorResult, VectorSubmission } from './router-node/vectors';
export { type PublishedSignal } from './published-signal';
export { type FleetRegressions } from './regressions';
export { CoordinatorClient, type CoordinatorClientOptions } from './coordinator/coordinator-client';
export { ParentClient } from './parent/parent-client';
export { type CallOptions, type TransportOptions } from './http/transport';

export * from './compat';
