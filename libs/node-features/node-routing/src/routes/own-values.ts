/** Serves the gateway's own values to the node's page. They contain no noise, so they never appear in the signal. */
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { ownValuesSchema } from '@secagg/schema/internal/own-values';
import { type RoutingParts } from '../parts';
import { FIRST_PRIORS_WAIT_MS } from './priors';

export const getOwnValues = ({ priors }: RoutingParts): Operation =>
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
  });
