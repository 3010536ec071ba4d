export { type AnsweredTurn, type KeyedHash } from './affinity';
export { MAX_DECISIONS } from './decision-log';
export { type Priors } from './health';
export * from './outcomes';
export * from './pipeline';
export * from './schemas';
export * from './usage-ledger';
export * from './usage-schemas';
