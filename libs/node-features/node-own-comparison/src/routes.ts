/** Serves the comparison to the node's page. The gateway's values contain no noise, so they never appear in the signal. */
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { integerText } from '@secagg/http/parameters';
import { type RemoteJobs } from '@secagg/node-feature/main';
import { MAX_POOLED_ROUNDS } from '@secagg/schema/internal/layout/pool-rounds';
import { ownComparisonSchema, ownSuccessSchema } from '@secagg/schema/internal/own-values';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { type OwnComparisonJobs } from './worker';

const roundCount = integerText(1, MAX_POOLED_ROUNDS).default(1).describe('Combine up to this many recent rounds.');

export const createRoutes = (jobs: RemoteJobs<OwnComparisonJobs>): Operation[] => [
  defineOperation({
    id: 'get-own-comparison',
    path: '/v1/own-values/comparison',
    summary: "Compares the gateway's values for one model with the other members' values in the same rounds",
    query: {
      model: modelSchema.describe("the model's name in the catalogue"),
      rounds: roundCount,
    },
    replies: { 200: describeReply(json(ownComparisonSchema), 'The comparison, which is private') },
    handle: async ({ query: { model, rounds } }) => jsonReply(await jobs.compareWithOthers({ model, rounds })),
  }),
  defineOperation({
    id: 'get-own-success',
    path: '/v1/own-values/success',
    summary: "Returns each model's success rate in the gateway's part of recent rounds",
    query: { rounds: roundCount },
    replies: { 200: describeReply(json(ownSuccessSchema), 'The success rates, which are private') },
    handle: async ({ query: { rounds } }) => jsonReply(await jobs.readOwnSuccess(rounds)),
  }),
];
