/** Implements the methods of the node's handle. Each calls the operation that serves the same HTTP route. */
import { type PublishedSignal } from '@secagg/client';
import { type ServiceHandle } from '@secagg/host';
import { type DirectCaller } from '@secagg/http';
import { SecaggError } from '@secagg/schema';
import { type RouterNode } from './handle';

export type DirectCalls = Omit<RouterNode, keyof ServiceHandle>;

export const createDirectCalls = (caller: DirectCaller): DirectCalls => ({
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
});

function ignoreNotFound(error: unknown): undefined {
  if (error instanceof SecaggError && error.code === 'not_found') return undefined;
  throw error;
}
