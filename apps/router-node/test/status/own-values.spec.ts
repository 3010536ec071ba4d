/** Tests where a node serves its gateway's own values, in a round in which they differ from the other member's. */
import { LocalPriors, type PriorsPack } from '@secagg/client';
import { type OwnComparison, type OwnValues } from '@secagg/schema/internal/own-values';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { fixPauseBetweenPriors } from '../support/prior-pause';

fixPauseBetweenPriors();

const fleet = new NodeFleet({ preset: 'recommended-exact', routers: 2, committee: { size: 1, threshold: 1 } });
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];

const read = async (path: string): Promise<string> => (await fetch(`http://127.0.0.1:${nodes[0].port}${path}`)).text();
const readJson = async <T>(path: string): Promise<T> => JSON.parse(await read(path)) as T;
const createRows = (length: number, successes: number, latency: number) =>
  Array.from({ length }, (_, i) => ({ model: 'm1', task: 't1', success: i % 50 < 50 * successes, latency_s: latency }));

beforeAll(async () => {
  await coordinator.listen();
  for (const id of ['router-0', 'router-1']) nodes.push(await TestNode.start(fleet.environment(id, coordinator.port)));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await nodes[0].client.postObservations(createRows(100, 0.96, 2));
  await nodes[1].client.postObservations(createRows(900, 0.96, 8));
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

it('serves own values before the first round', async () => {
  const readModels = async () => (await readJson<Partial<OwnValues>>('/v1/own-values')).models ?? [];
  await eventually('the own values', async () => (await readModels()).length > 0);
  expect(await readModels()).toMatchObject([
    { model: 'm1', total_samples: 100, estimates: { success_rate: { value: 0.96 }, avg_latency: { value: 2 } } },
  ]);
  expect(await readJson('/v1/own-values/comparison?model=m1')).toMatchObject({ rounds: [], own: null });
  expect(await readJson('/v1/own-values/success')).toEqual({ models: [], pairs: [] });
});

describe('after a round', () => {
  const findPrior = async (kind: PriorsPack['kind']) =>
    (await readJson<PriorsPack>(`/v1/priors?kind=${kind}&model=m1&task=t1`)).priors[0];

  beforeAll(async () => {
    await coordinator.publishRound(nodes);
    await eventually('the new priors', async () => (await findPrior('private')).rounds === 1);
  });

  it("compares the gateway's part with the rest", async () =>
    expect(await readJson<OwnComparison>('/v1/own-values/comparison?model=m1&rounds=100')).toMatchObject({
      rounds: [1],
      own: { total_samples: 100, latency_p50: expect.closeTo(2) },
      others: { total_samples: 900, latency_p50: expect.closeTo(8) },
      differences: { success_rate: { is_clear: false }, latency_p50: { is_clear: true } },
    }));

  it("serves the success rate of the gateway's part", async () =>
    expect(await readJson('/v1/own-values/success')).toEqual({
      models: [{ model: 'm1', requests: 100, success_rate: expect.closeTo(0.96, 6) }],
      pairs: [{ model: 'm1', task: 't1', requests: 100, success_rate: expect.closeTo(0.96, 6) }],
    }));

  it('shows the own latency only in private priors', async () => {
    const [own, published] = [await findPrior('private'), await findPrior('published')];
    expect(own).toMatchObject({ own_measures: ['latency'], latency_s: { mean: expect.closeTo(2, 1) } });
    expect(published.latency_s?.mean).toBeCloseTo(7.4, 0);
    expect(Object.keys(published).filter((name) => ['own', 'own_measures', 'pooled'].includes(name))).toEqual([]);
  });

  it('exports the own latency, and names it', async () => {
    const metrics = await scrapeMetrics(nodes[0].url);
    const mean = /^router_model_latency_seconds{model="m1",task="t1",estimate="mean"} (.+)$/m.exec(metrics)?.[1];
    expect(Number(mean)).toBeCloseTo(2, 1);
    expect(metrics.match(/^router_model_own_estimate{.*/gm)).toEqual([
      'router_model_own_estimate{model="m1",task="t1",measure="latency"} 1',
    ]);
  });

  it('lets a client rank with the pooled estimates', async () => {
    // With this advice, a contradicted latency also selects the own success rate, which the pack does not show.
    const found = await nodes[0].client.priors();
    const pack = { ...(found?.pack as PriorsPack), fleet_advice: 'follow' as const };
    const local = new LocalPriors({ priors: async () => ({ pack, etag: '' }) });
    await local.refresh();
    const { alpha = 0, beta = 0 } = pack.priors.find(({ own_measures }) => own_measures)?.own?.success ?? {};
    const { ranking } = local.rank({ task: 't1', candidates: ['m1'], exploration: 'mean' });
    expect(ranking[0].success).toBeCloseTo(alpha / (alpha + beta), 6);
  });
});
