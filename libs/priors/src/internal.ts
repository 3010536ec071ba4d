/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { addSummaries, NO_VALUES } from './evidence';
export { type Estimates } from './prior';
export { type FleetAgreement } from './fleet-weight';
