/** Implements the methods of the node's handle. They share their code with the corresponding HTTP routes. */
import { type PublishedSignal, type RequestRank, type RequestRankAnswer } from '@secagg/client';
import { type ServiceHandle } from '@secagg/host/service-types';
import { type DirectCaller } from '@secagg/http/direct-caller';
import { SecaggError } from '@secagg/schema';
import { type NodeVectors, type Ranking, type RouterNode } from '../handle';

export type DirectCalls = Omit<RouterNode, keyof ServiceHandle>;

export const createDirectCalls = (caller: DirectCaller, vectors: NodeVectors): DirectCalls => ({
  observe: (observations, { atomic, idempotencyKey } = {}) =>
    caller.callJson('post-observations', {
      json: observations,
      query: { atomic: atomic?.toString() },
      headers: { 'idempotency-key': idempotencyKey },
    }),
  score: (scores) => caller.callJson('post-scores', { json: scores }),
  rank: (request) => rank(caller, request),
  reportLitellm: (payloads) => caller.callJson('post-litellm', { json: payloads }),
  submitSignal: (signal, { idempotencyKey } = {}) =>
    caller.callJson('put-signal', {
      json: signal,
      headers: { prefer: 'return=representation', 'idempotency-key': idempotencyKey },
    }),
  signal: () => caller.callJson<PublishedSignal>('get-signal').catch(ignoreNotFound),
  status: () => caller.callJson('get-status'),
  // These bypass the routes, which would encode every vector and limit the wait.
  vectors: {
    aggregate: (values, options) => vectors.aggregate(values, options),
    submit: (values, options) => vectors.submit(values, options),
    result: (options) => vectors.result(options),
  },
});

async function rank(caller: DirectCaller, request: RequestRank): Promise<Ranking> {
  const answer = await caller.callJson<RequestRankAnswer>('post-rank', { json: request });
  const { best, ranking_id } = answer;
  // The node applies its aliases to the report, so a given task must keep the gateway's name.
  const task = request.task ?? answer.task;
  const observe: Ranking['observe'] = ({ model = request.taken ?? best, ...outcome }) => {
    // Private state orders the fallbacks, and one of them may have the same alias as a trial's model.
    const link = model === best ? { ranking_id } : { fallback_of: ranking_id };
    return caller.callJson('post-observations', { json: { ...outcome, model, task, ...link } });
  };
  // The method is not enumerable, so that the ranking can still be cloned and compared as plain data.
  return Object.defineProperty(answer, 'observe', { value: observe }) as Ranking;
}

function ignoreNotFound(error: unknown): undefined {
  if (error instanceof SecaggError && error.code === 'not_found') return undefined;
  throw error;
}
