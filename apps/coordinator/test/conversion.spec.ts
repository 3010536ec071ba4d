/** Tests clusters of reward signals whose plan or policy is from before `secagg fleet upgrade`. */
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, keys } from './support/fleet';
import { operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

let running: TestCoordinator;
afterEach(() => running.stop());

it("ignores the plan's unit router once the policy signs pairs", async () => {
  const fleet = new CoordinatorFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
  const privacy = { unit: 'router', routerClipNorm: 200_000, rho: fleet.terms.rho };
  const retired = { privacy, fields: { unitsPerRequest: 1024 }, maxRequestsPerRouter: 1000 };
  running = await TestCoordinator.start(fleet, fleet.config({}, retired));
  running.startCommittee(1);
  await running.waitForEpoch();
  const { cluster, operator } = fleet;
  const request = operatorRequest(fleet, operator, { action: 'start-round', cluster });
  const { announcement } = await running.client.startRound(cluster, request);
  expect(roundConfigMessage.decode(announcement.body).privacy.unit).toBe('request');
  expect((await running.client.budget(cluster))?.protected).toMatch(/^Any set of requests/);
});

describe('when the policy signs no pairs', () => {
  const COMMAND = 'secagg fleet upgrade --cluster';
  let fleet: CoordinatorFleet;

  const startRound = () => {
    const { cluster, operator } = fleet;
    return running.client.startRound(cluster, operatorRequest(fleet, operator, { action: 'start-round', cluster }));
  };

  beforeEach(async () => {
    const committee = { size: 1, threshold: 1 };
    fleet = new CoordinatorFleet({ preset: 'recommended-exact', routers: 2, committee });
    fleet.sign([], { layout: undefined, periods: undefined });
    fleet.writeDocuments();
    const plan = { keys, trigger: { kind: 'interval', everyMs: 100 } };
    running = await TestCoordinator.start(fleet, fleet.config({}, plan));
    running.startCommittee(1);
    await running.waitForEpoch();
    await running.client.connectRouters();
  });

  it('reports the conversion as its only problem, and in its log', async () => {
    const { due, clusters } = await running.client.overview();
    expect(due.filter(({ severity }) => severity !== 'note')).toMatchObject([
      { reason: 'cluster_unconverted', remedies: [{ command: ['fleet', 'upgrade', '--cluster', fleet.cluster] }] },
    ]);
    expect(clusters).toMatchObject([{ can_start: false, next: null }]);
    expect(JSON.stringify(running.log)).toContain(COMMAND);
  });

  it('exports the state that fires only SecaggCoordinatorUnwell', async () => {
    await until(async () => /^federation_coordinator_well 0$/m.test(await running.client.readMetrics()));
    const metrics = await running.client.readMetrics();
    expect(metrics).not.toMatch(/^(federation_results_blocked|secure_agg_not_ready).* 1$/m);
    expect(metrics.match(/^secure_agg_round_waits_for.* 1$/gm)).toEqual([expect.stringContaining('"operator"')]);
  });

  it('rejects a manual start with the command', async () => {
    await expect(startRound()).rejects.toMatchObject({ code: 'policy', message: expect.stringContaining(COMMAND) });
  });

  it("serves the plan's catalogue", async () => {
    expect(await running.client.catalogue(fleet.cluster)).toMatchObject({ keys });
  });

  it('starts its first scheduled round only under the converted policy', async () => {
    const opening = running.client.waitForFirstRound();
    await until(async () => (await running.client.overview()).clusters[0].waiting === 2);
    await running.client.putFleet(fleet.sign());
    expect(roundConfigMessage.decode((await opening).announcement.body)).toMatchObject({
      round: 1,
      policy_version: fleet.view.policy.version,
    });
  });
});
