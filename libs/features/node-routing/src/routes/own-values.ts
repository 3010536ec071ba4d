/** Serves the gateway's own values to the node's page. They contain no noise, so they never appear in the signal. */
import { defineOperation, describeReply, integerText, json, jsonReply, type Operation } from '@secagg/http';
import { modelSchema } from '@secagg/schema';
import { MAX_POOLED_ROUNDS, ownComparisonSchema, ownValuesSchema } from '@secagg/schema/internal';
import { type RoutingParts } from '../parts';
import { FIRST_PRIORS_WAIT_MS } from './priors';

export const ownValueRoutes = ({ priors, jobs }: RoutingParts): Operation[] => [
  defineOperation({
    id: 'get-own-values',
    path: '/v1/own-values',
    summary: "Returns each model's values from the gateway's own recent requests",
    waits: null,
    replies: {
      200: describeReply(json(ownValuesSchema), 'The values, which are private'),
      503: 'the values are still being computed',
    },
    async handle({ signal }) {
      if (!priors.current) await priors.changes.next(FIRST_PRIORS_WAIT_MS, signal);
      return jsonReply(priors.ready.ownValues);
    },
  }),
  defineOperation({
    id: 'get-own-comparison',
    path: '/v1/own-values/comparison',
    summary: "Compares the gateway's values for one model with the other members' values in the same rounds",
    query: {
      model: modelSchema.describe("the model's name in the catalogue"),
      rounds: integerText(1, MAX_POOLED_ROUNDS).default(1).describe('Combine up to this many recent rounds.'),
    },
    replies: { 200: describeReply(json(ownComparisonSchema), 'The comparison, which is private') },
    handle: async ({ query: { model, rounds } }) => jsonReply(await jobs.compareWithOthers({ model, rounds })),
  }),
];
