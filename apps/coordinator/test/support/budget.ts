/** Runs rounds that spend budget, and reads the coordinator's ledger. */
import { type OpenRound } from '@secagg/schema';
import { type CoordinatorFleet } from './fleet';
import { type TestCoordinator } from './test-coordinator';
import { HttpRouter, operatorRequest } from './parties';

export interface BudgetFigures {
  protects: string;
  protected: string;
  warnings: string[];
  rho: Record<'budget' | 'spent' | 'open' | 'request' | 'remaining', number>;
  epsilon: Record<'spent' | 'remaining', number>;
  rounds: number;
  next_round_rho: number | null;
  refusal: { code: string; available_at: string } | null;
}

export const fetchBudget = async ({ client }: TestCoordinator, fleet: CoordinatorFleet): Promise<BudgetFigures> =>
  (await client.read(`/v1/clusters/${fleet.cluster}/budget`)).json() as Promise<BudgetFigures>;

export const startRequest = (fleet: CoordinatorFleet, overrides: object = {}) =>
  operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster, overrides });

export const contributeAll = (
  coordinator: TestCoordinator,
  fleet: CoordinatorFleet,
  open: OpenRound,
  routers = 4,
): Promise<unknown> =>
  Promise.all(
    fleet.routers.slice(0, routers).map((identity) => {
      const router = new HttpRouter(fleet.view, identity);
      return router.send(coordinator.client, open, router.build(open, 1000));
    }),
  );
