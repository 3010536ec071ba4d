/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { checkLength } from './check-length';
export { loadAtRestImplementation, loadSignatureImplementation } from './implementation';
export { checkPacked } from './pad/words';
export { getSumExcess } from './verified-inputs/bounds';
export { getPairTruncationProbability, listRanges, MAX_PROVEN_PAIRS } from './verified-inputs/pair-ranges';
