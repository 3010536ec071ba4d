export { type Hpke, type Sealed } from './hpke';
export * from './suites';
export * from './unsafe-replay-random';
