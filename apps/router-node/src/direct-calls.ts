/** Implements the methods of the node's handle. They share their code with the corresponding HTTP routes. */
import { type PublishedSignal } from '@secagg/client';
import { type ServiceHandle } from '@secagg/host';
import { type DirectCaller } from '@secagg/http';
import { SecaggError } from '@secagg/schema';
import { type NodeVectors, type RouterNode } from './handle';

export type DirectCalls = Omit<RouterNode, keyof ServiceHandle>;

export const createDirectCalls = (caller: DirectCaller, vectors: NodeVectors): DirectCalls => ({
  observe: (observations, { atomic, idempotencyKey } = {}) =>
    caller.callJson('post-observations', {
      json: observations,
      query: { atomic: atomic?.toString() },
      headers: { 'idempotency-key': idempotencyKey },
    }),
  score: (scores) => caller.callJson('post-scores', { json: scores }),
  rank: (request) => caller.callJson('post-rank', { json: request }),
  reportLitellm: (payloads) => caller.callJson('post-litellm', { json: payloads }),
  signal: () => caller.callJson<PublishedSignal>('get-signal').catch(ignoreNotFound),
  status: () => caller.callJson('get-status'),
  // These bypass the routes, which would encode every vector and limit the wait.
  vectors: {
    aggregate: (values, options) => vectors.aggregate(values, options),
    submit: (values, options) => vectors.submit(values, options),
    result: (options) => vectors.result(options),
  },
});

function ignoreNotFound(error: unknown): undefined {
  if (error instanceof SecaggError && error.code === 'not_found') return undefined;
  throw error;
}
