/** Detects models that became worse, from published rounds alone (docs/design/regressions.md). */
export { describeDetection, describeRegression } from './describe';
export { estimateDetection } from './plan';
export { buildRegressionReport } from './report';
export { type RoundSummary, summariseRound, summariseUnusedRound } from './summary';
export { type RegressionState, RETAINED_ROUNDS, trackRegressions } from './track';
