/**
 * The coordinator's crash points (see libs/service/host/src/failpoint.ts). Tests depend on these names:
 * - `before-durable:<write>`, `in-durable:<write>` (inside the transaction) and `after-durable:<write>`, for every
 *   journalled event and for finish-round, prune-transcripts, prune-records, check (readiness) and migration
 * - `received:<operation>`, when a request has arrived but has not been processed
 * - `before-reply:<operation>` and `after-reply:<operation>`, for every HTTP operation
 */
export { type Failpoint, failpoint } from '@secagg/host/failpoint';
