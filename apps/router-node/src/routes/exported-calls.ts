/** The route to which `secagg send` reports the calls of an exported log. */
import { exportAnswerSchema } from '@secagg/client/internal/router-node/replies';
import { exportedCall } from '@secagg/gateway-formats/exported-call-schema';
import { describeReply, json, jsonLines } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { SecaggError } from '@secagg/schema';
import { toTransferable } from '../ingest/ingest-body';
import { recordOutcome } from '../ingest/record-outcome';
import { type Node } from '../node';
import { type IngestRouteParts, MAX_BODY_BYTES } from './ingest';

export const postExportedCalls = (router: IngestRouteParts & Pick<Node, 'config' | 'fleet'>): Operation =>
  defineOperation({
    id: 'post-exported-calls',
    method: 'post',
    path: '/v1/exported-calls',
    summary: 'Accepts the calls of an exported log from `secagg send`, one per line. A repeated call counts once',
    request: [jsonLines(exportedCall)],
    replies: { 202: describeReply(json(exportAnswerSchema), 'The outcome of each call. Accepted calls are durable') },
    async handle(call) {
      if (!router.config.standalone && !router.fleet.known)
        throw new SecaggError(
          'unavailable',
          "the node has not received its fleet's policy yet, which decides how old a call may be; check secagg status",
        );
      const { answer, notes, ...state } = await router.observations.acceptExport({
        body: toTransferable(await call.body(MAX_BODY_BYTES)),
        bounds: router.values.bounds,
      });
      const warnings = recordOutcome(router, { source: 'observations', state, notes: [notes], answer });
      return jsonReply(warnings.length > 0 ? { ...answer, warnings } : answer, 202);
    },
  });
