import { type BudgetHistoryPage } from '@secagg/client';
import { budgetHistorySchema } from '@secagg/client/internal/router-node/replies';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { json, describeReply } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { integerText } from '@secagg/http/parameters';
import { type PrivacySources, routerPrivacy } from '../rounds/budget';

const DEFAULT_LIMIT = 100;
const MAX_LIMIT = 1000;

export const getBudgetHistory = (router: PrivacySources): Operation =>
  defineOperation({
    id: 'get-budget-history',
    path: '/v1/budget/history',
    summary: 'Lists the charges, corrections and refunds that still count towards the budget, latest first',
    query: {
      limit: integerText(1, MAX_LIMIT).default(DEFAULT_LIMIT).describe('maximum number of entries'),
      before: integerText(1, Number.MAX_SAFE_INTEGER)
        .optional()
        .describe('the `next_before` value of the previous page'),
    },
    replies: { 200: describeReply(json(budgetHistorySchema), 'One page of entries') },
    async handle({ query: { limit, before } }) {
      const { journal, budgetHistory } = router.store;
      const entries = budgetHistory.list(limit, before);
      const privacy = journal.hasBegun ? routerPrivacy(router) : undefined;
      const page: BudgetHistoryPage = {
        protects: privacy?.protects ?? null,
        protected: privacy?.protected ?? null,
        entries: entries.map(({ id, cluster, round, kind, units, atMs, rounds }) => ({
          id,
          cluster,
          round,
          kind,
          rho: units === null ? null : unitsToRho(units),
          at: new Date(atMs).toISOString(),
          ...(rounds > 1 ? { rounds } : {}),
        })),
        next_before: entries.length === limit ? entries[limit - 1].id : null,
      };
      return jsonReply(page);
    },
  });
