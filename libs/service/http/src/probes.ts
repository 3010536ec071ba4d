/** The health, readiness and metrics endpoints that all services share. */
import { SecaggError } from '@secagg/schema';
import { type NotReady } from '@secagg/schema/internal/readiness';
import * as z from 'zod';
import { json, describeReply, text } from './content';
import { type Call, defineOperation, jsonReply, type Operation } from './operation';
import { problemReply } from './problem';

export const getHealth = <Status extends string>(status: Status): Operation =>
  defineOperation({
    id: 'get-health',
    path: '/healthz',
    summary: 'Check that the process is alive',
    bypassesAdmission: true,
    withoutLogin: true,
    mayBeStale: true,
    mayBeUncommitted: true,
    replies: { 200: describeReply(json(z.object({ status: z.literal(status) })), 'The process is alive') },
    handle: async () => jsonReply({ status }),
  });

/**
 * Defines `GET /readyz`, which reports whether the service is ready and, if not, why.
 * @param shown Schemas for additional fields that are included in either case.
 */
export const getReadiness = <Shown extends z.ZodRawShape>(
  summary: string,
  shown: Shown,
  check: (
    call: Call,
  ) => Promise<{ readonly reasons: readonly NotReady[]; readonly also: z.output<z.ZodObject<Shown>> }>,
): Operation =>
  defineOperation({
    id: 'get-readiness',
    path: '/readyz',
    summary,
    bypassesAdmission: true,
    withoutLogin: true,
    replies: {
      200: describeReply(json(z.object({ status: z.literal('ready'), ...shown })), 'Ready'),
      503: 'Not ready. The problem lists the `reasons`, each with a `reason`, `detail` and `action`',
    },
    async handle(call) {
      const { reasons, also } = await check(call);
      if (reasons.length === 0) return jsonReply({ status: 'ready', ...also });
      const detail = reasons.map((each) => `${each.detail}: ${each.action}`).join('; ');
      // Return the problem instead of throwing it, so that a probe is not counted as a failure.
      return problemReply(new SecaggError('unavailable', detail, { ...also, reasons }));
    },
  });

/** Reduces problems to their distinct reasons, because the details can name fleets, parties, clusters and models. */
export const hideDetails = (problems: readonly NotReady[], action: string): NotReady[] =>
  [...new Set(problems.map(({ reason }) => reason))].map((reason) => ({ reason, detail: reason, action }));

/**
 * Defines `GET /readyz/store`.
 * @param check Attempts a write to the store and returns any problems.
 */
export const getStoreReadiness = (
  summary: string,
  failure: string,
  check: () => readonly NotReady[] | Promise<readonly NotReady[]>,
): Operation => {
  const readiness = getReadiness(summary, {}, async () => ({ reasons: await check(), also: {} }));
  const replies = { ...readiness.replies, 503: failure };
  return { ...readiness, id: 'get-store-readiness', path: '/readyz/store', replies };
};

export const METRICS_OPERATION = 'get-metrics';

/**
 * Defines `GET /metrics`. The servers make it require the monitor token.
 * @param refresh Updates the gauges that are not driven by events.
 */
export const getMetrics = (
  metrics: { readonly contentType: string; exposition(): Promise<string> },
  refresh: () => unknown,
): Operation =>
  defineOperation({
    id: METRICS_OPERATION,
    path: '/metrics',
    summary: 'Get metrics in the Prometheus text format',
    mayBeStale: true,
    mayBeUncommitted: true,
    replies: { 200: describeReply(text, 'The metrics'), 401: 'The monitor token is wrong or missing' },
    async handle() {
      await refresh();
      return { status: 200, type: metrics.contentType, body: await metrics.exposition() };
    },
  });
