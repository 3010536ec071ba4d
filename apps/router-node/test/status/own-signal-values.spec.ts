/** Tests the comparison with other members for a gateway that sends precomputed signals. */
import { type PriorsPack } from '@secagg/client';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { fixPauseBetweenPriors } from '../support/prior-pause';
import { TestNode } from '../support/test-node';

fixPauseBetweenPriors();

const fleet = new NodeFleet({
  preset: 'recommended-exact',
  cluster: {
    // The preset's period is so short that every signal would be stale.
    periods: undefined,
    layout: createSignedLayout({
      input: 'signals',
      pairs: { models: ['m1'], tasks: ['t1'], maxRequests: 2500, quotas: true },
    }),
  },
  routers: 2,
  committee: { size: 1, threshold: 1 },
});
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];

const read = async <Body>(path: string): Promise<Body> =>
  (await (await fetch(`http://127.0.0.1:${nodes[0].port}${path}`)).json()) as Body;
const readPrior = async () =>
  (await read<Partial<PriorsPack>>('/v1/priors?kind=private&model=m1&task=t1')).priors?.at(0);
const start = (id: string) => TestNode.start(fleet.environment(id, coordinator.port));

beforeAll(async () => {
  await coordinator.listen();
  for (const id of ['router-0', 'router-1']) nodes.push(await start(id));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  for (const [i, success_rate] of [0.7, 0.9].entries())
    await nodes[i].client.submitSignal({
      schema_version: 1,
      aggregation_round: 1,
      participant_count: 1,
      cluster_hash: fleet.cluster,
      timestamp: new Date().toISOString(),
      request_bounds: { latency_s: 60 },
      reward_signals: { 'm1:t1': { success_rate, avg_latency: 2, total_samples: 1000 } },
    });
  await coordinator.publishRound(nodes);
  await nodes[0].stop('SIGKILL');
  nodes[0] = await start('router-0');
  await eventually('the priors', async () => (await readPrior())?.rounds === 1);
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

describe('after a round and a restart', () => {
  it("compares the signal with the other member's", async () =>
    expect(await read('/v1/own-values/comparison?model=m1')).toMatchObject({
      own: { total_samples: 1000 },
      common_mix: { success_rate: { own: { value: expect.closeTo(0.7) }, others: { value: expect.closeTo(0.9) } } },
      differences: { success_rate: { is_clear: true }, avg_latency: { is_clear: false } },
    }));

  it('notes the lower success rate', async () =>
    expect((await nodes[0].client.status()).below_fleet).toEqual([{ model: 'm1', measures: ['success_rate'] }]));

  it('retains the signal in the priors', async () => {
    const { alpha, beta } = (await readPrior())!.success;
    expect(alpha / (alpha + beta)).toBeCloseTo(0.8, 1);
  });
});
