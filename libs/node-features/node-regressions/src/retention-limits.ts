/** Fixed limits on what this feature retains. The soak test injects smaller values (docs/contributing/fault-testing.md). */
export { RETAINED_ROUNDS as MAX_SUMMARIES } from '@secagg/regressions/track';
