import { describe as describeOperations } from './openapi';
import { reportMessage } from '@secagg/schema/internal/messages/round';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import * as z from 'zod';
import { cbor, json, describeReply, signedCbor } from './content';
import { noContent, type Operation } from './operation';
import { clusterParameter, roundParameter, waitParameter } from './parameters';

const params = { cluster: clusterParameter, round: roundParameter };
const operation = (part: Partial<Operation>): Operation => ({
  id: 'x',
  method: 'get',
  path: '/x',
  summary: 's',
  replies: { 204: 'nothing' },
  handle: async () => noContent,
  ...part,
});

it('groups operations by path, with their parameters and body types', () => {
  const document = describeOperations('Secagg', [
    operation({
      id: 'a',
      path: '/v1/:cluster/rounds/:round',
      params,
      query: { wait_ms: waitParameter(0) },
      replies: { 200: describeReply(cbor(roundStatusMessage), 'Where it stands'), 404: 'none' },
    }),
    operation({
      id: 'b',
      method: 'post',
      path: '/v1/:cluster/rounds/:round',
      params,
      request: [signedCbor(reportMessage)],
      replies: { 201: describeReply(json(z.object({ x: z.int() })), 'x') },
    }),
  ]) as {
    openapi: string;
    paths: Record<
      string,
      Record<
        string,
        {
          operationId: string;
          parameters: { name: string; in: string; required: boolean }[];
          responses: Record<string, { content?: object }>;
          requestBody?: object;
        }
      >
    >;
  };
  expect(document.openapi).toBe('3.1.0');
  const { get, post } = document.paths['/v1/{cluster}/rounds/{round}'];
  expect(get.parameters.map(({ name, in: where, required }) => `${name} ${where} ${required}`)).toEqual([
    'cluster path true',
    'round path true',
    'wait_ms query false',
  ]);
  expect(Object.keys(get.responses['200'].content ?? {})).toEqual(['application/cbor']);
  expect(Object.keys(get.responses['404'].content ?? {})).toEqual(['application/problem+json']);
  expect(Object.keys(post.responses['201'].content ?? {})).toEqual(['application/json']);
  expect(post.requestBody).toBeDefined();
});
