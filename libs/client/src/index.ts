export { type CallOptions, type TransportOptions } from './http/transport';
export { type Backoff, backoffDelay, pause, waitAfter } from './http/backoff';
export * from './http/service-url';
export * from './coordinator/coordinator-client';
export * from './coordinator/replies';
export { type FleetDocuments } from './http/service-client';
export * from './router-node/local-priors';
export * from './published-signal';
export * from './parent/parent-client';
export * from './router-node/router-node-client';
export * from './router-node/replies';
export * from './router-node/status';
export * from './router-node/vectors';
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  missingRounds,
  type Prior,
  type PriorsPack,
  priorsPackSchema,
  publishedPriors,
  type RankAnswer,
  type RankRequest,
  type RoundSource,
  type TaskMapping,
  toLitellm,
  toSemanticRouter,
} from '@secagg/priors';
export { type UsagePeriod, type UsageReport } from '@secagg/routing';
