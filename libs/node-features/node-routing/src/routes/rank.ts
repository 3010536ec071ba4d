import {
  requestRankAnswerSchema,
  requestRankSchema,
  routingDecisionsSchema,
} from '@secagg/client/internal/router-node/replies';
import { parseJsonBody } from '@secagg/host/json-text';
import { describeReply, json } from '@secagg/http/content';
import { type Call, defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { integerText } from '@secagg/http/parameters';
import { matchCandidateNames } from '@secagg/routing/internal/decide/candidate-names';
import { MAX_DECISIONS } from '@secagg/routing/internal/report/decision-log';
import { usagePeriodSchema, usageReportSchema } from '@secagg/routing/internal/report/usage-schemas';
import { SecaggError } from '@secagg/schema';
import { compile } from 'zod';
import { type RoutingParts } from '../parts';
import { completeConversation } from '../ranking/conversation';
import { estimateInputTokens } from '../ranking/input-tokens';
import { rankingRejected } from '../conditions';

/** Large enough for a long conversation, and small enough not to block the main thread for more than milliseconds. */
const MAX_BODY_BYTES = 1024 * 1024;
const DEFAULT_DECISIONS = 50;

/** A gateway waits for every ranking, so the request's schema is compiled on first use. */
let compiledSchema: typeof requestRankSchema | undefined;

export const postRank = ({ routing, names, aliases, warnings, modelsInUse }: RoutingParts): Operation =>
  defineOperation({
    id: 'post-rank',
    method: 'post',
    path: '/v1/rank',
    summary:
      'Ranks the models for a request by score, health and conversation. If `taken` is set, compares the result ' +
      "with the gateway's own choice",
    request: [json(requestRankSchema)],
    replies: {
      200: describeReply(
        json(requestRankAnswerSchema),
        'The candidates, in the order that the gateway should try them',
      ),
    },
    async handle(call) {
      const startMs = performance.now();
      const request = await readRankRequest(call, warnings);
      const { task: given, messages, prompt, candidates } = request;
      for (const model of candidates) modelsInUse.add(aliases.model(model));
      const { task, origin } = names.task(candidates, given, { messages: messages ?? prompt });
      const conversation = request.conversation && completeConversation(request.conversation, messages);
      request.input_tokens ??= estimateInputTokens(messages ?? prompt);
      const answer = await routing.route(Object.assign(request, { task, conversation }));
      const headers = { 'server-timing': `rank;dur=${(performance.now() - startMs).toFixed(3)}` };
      return Object.assign(jsonReply({ task, task_origin: origin, ...answer }), { headers });
    },
  });

/** Also raises a warning for a rejected request, because gateways fall back to their default model without an error. */
async function readRankRequest(call: Pick<Call, 'body'>, warnings: RoutingParts['warnings']) {
  try {
    const request = parseJsonBody(
      (compiledSchema ??= compile(requestRankSchema)),
      await call.body(MAX_BODY_BYTES),
      'messages',
    );
    if (request.task === undefined && request.messages === undefined && request.prompt === undefined)
      throw new SecaggError('invalid', 'task: is required unless the request has messages or a prompt', {
        path: 'task',
      });
    return matchCandidateNames(request);
  } catch (error) {
    if (error instanceof SecaggError && ['invalid', 'malformed', 'too_large'].includes(error.code))
      warnings.raise(rankingRejected(error));
    throw error;
  }
}

export const getRankDecisions = ({ routing }: Pick<RoutingParts, 'routing'>): Operation =>
  defineOperation({
    id: 'get-rank-decisions',
    path: '/v1/rank/decisions',
    summary: 'Lists the latest routing decisions and the reason for each',
    query: {
      limit: integerText(1, MAX_DECISIONS).default(DEFAULT_DECISIONS).describe('maximum number of decisions'),
    },
    replies: { 200: describeReply(json(routingDecisionsSchema), 'The decisions, newest first') },
    handle: async ({ query: { limit } }) => jsonReply({ decisions: routing.pipeline.listDecisions(limit) }),
  });

export const getRankUsage = ({ routing, config }: Pick<RoutingParts, 'routing' | 'config'>): Operation =>
  defineOperation({
    id: 'get-rank-usage',
    path: '/v1/rank/usage',
    summary: 'Reports where requests were routed, and their cost and estimated quality compared with the default model',
    query: { period: usagePeriodSchema.default('day').describe('the last 24 hours, 7 days or 30 days') },
    replies: { 200: describeReply(json(usageReportSchema), 'The totals, and the requests by model and interval') },
    handle: async ({ query: { period } }) => jsonReply(routing.usage.report(period, config.preview)),
  });
