/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { checkLength } from './check-length';
export { checkPacked } from './pad/words';
export { listRanges, PAIR_TRUNCATION_PROBABILITY } from './verified-inputs/pair-ranges';
