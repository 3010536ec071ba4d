/** Checks the schedule that docs/reference/recovery.md, "The authority's key", gives a fleet with carried ledgers. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { findLocalPlan } from '../../apps/cli/src/authority/policy/configured-terms';
import { Fleet } from '../support/fleet';

const fleet = new Fleet();

beforeAll(() => fleet.json('fleet init acme --models m --nodes a,b,c,d,e,f'));
afterAll(() => fleet.close());

it('can pay for its default rounds while a carried charge counts', () => {
  const [policy] = fleet.directory.policy().clusters;
  const { budget_rho_units: budget, budget_window_days: days, max_round_rho_units: cost } = policy;
  const costOfWindow = (intervalMs: number): number => Math.ceil(((days + 1) * DAY_MS) / intervalMs) * cost;
  // The earlier fleet may have run a round in every period.
  const carried = costOfWindow(Number(policy.periods?.min_ms));
  const intervalMs = Number(findLocalPlan(fleet.directory, policy.cluster)?.trigger?.everyMs);
  expect(carried + costOfWindow(intervalMs)).toBeLessThan(budget);
});
