/** Tests what the overview and the budget report in unusual situations. */
import { type ClusterBudget, type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

const committee = { size: 1, threshold: 1 };
const planned = { minParticipantsPerGroup: 3, maxParticipants: 4 };
let running: TestCoordinator;
afterEach(() => running.stop());

async function get<T>(path: string): Promise<T> {
  const response = await running.client.read(path);
  expect(response.status).toBe(200);
  return (await response.json()) as T;
}
const fetchBudget = ({ cluster }: CoordinatorFleet) => get<ClusterBudget>(`/v1/clusters/${cluster}/budget`);

/** Has all routers contribute to the first round, and waits until it is published. */
async function runRound(fleet: CoordinatorFleet): Promise<void> {
  const open = await running.client.waitForFirstRound();
  await Promise.all(
    fleet.routers.map((identity) => {
      const each = new HttpRouter(fleet.view, identity);
      return each.send(running.client, open, each.build(open, 1000));
    }),
  );
  await until(
    async () => (await running.client.roundStatus(fleet.cluster, 1, { waitMs: 1000 }))?.phase === 'published',
  );
}

it('reports a plan that violates a newer policy', async () => {
  // With periods, the coordinator would raise the plan's minimum, and there would be no conflict.
  const fleet = new CoordinatorFleet({
    preset: 'basic',
    routers: 4,
    committee,
    policy: { max_round_rho_units: 2 ** 41 },
  });
  running = await TestCoordinator.start(fleet, fleet.config({}, { ...planned, privacy: { epsilon: 1 } }));
  // The new policy assumes three colluders per group, which the plan's groups of three cannot tolerate.
  await running.client.putFleet(fleet.sign([], { min_participants_per_group: 4, min_assumed_colluders: 3 }));
  const { due } = await get<Overview>('/v1/overview');
  const reasons = due.map(({ reason }) => reason).filter((each) => !['no_epoch', 'stale_documents'].includes(each));
  expect(new Set(reasons)).toEqual(new Set(['plan_conflict', 'no_periods']));
});

it('reports no privacy guarantee after a round without noise', async () => {
  const fleet = new CoordinatorFleet({
    preset: 'recommended-exact',
    routers: 4,
    committee,
  });
  running = await TestCoordinator.start(fleet, fleet.config({}, planned));
  running.startCommittee(1);
  await running.waitForEpoch();
  const about = { action: 'start-round', cluster: fleet.cluster, overrides: {} } as const;
  await running.client.startRound(fleet.cluster, operatorRequest(fleet, fleet.operator, about));
  await runRound(fleet);
  expect(await fetchBudget(fleet)).toMatchObject({
    without_noise: 1,
    protected: 'There is no privacy guarantee: round 1 had no noise and published exact values.',
  });
  const { clusters, due } = await get<Overview>('/v1/overview');
  expect(clusters[0].budget_left).toBeNull();
  expect(due.map(({ reason }) => reason)).toContain('no_noise');
  expect(await running.client.readMetrics()).toContain(
    `secure_agg_privacy_budget_spent_epsilon{cluster="${fleet.cluster}"} +Inf`,
  );
});

it('schedules the next round no earlier than the budget allows', async () => {
  const units = 2 ** 34;
  const policy = { budget_rho_units: units, budget_window_days: 30, min_assumed_colluders: 1 };
  const fleet = new CoordinatorFleet({ routers: 4, committee, policy });
  const trigger = { kind: 'interval', everyMs: 6 * 3_600_000 };
  running = await TestCoordinator.start(
    fleet,
    fleet.config({}, { ...planned, privacy: { rho: units / 2 ** 40 }, trigger }),
  );
  running.startCommittee(1);
  await runRound(fleet);
  const { refusal } = await fetchBudget(fleet);
  const { clusters } = await get<Overview>('/v1/overview');
  expect(refusal?.available_at).toEqual(expect.any(String));
  expect(clusters[0].next).toBe(refusal?.available_at);
});
