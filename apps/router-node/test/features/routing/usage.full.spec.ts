/** Tests the savings report, the score status and their metrics on a real node. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { usageReportSchema } from '@secagg/routing/internal/report/usage-schemas';
import { eventually } from '@secagg/test-support/wait';
import { useTestNode } from '../../support/use-test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

const node = useTestNode();
const post = (path: string, body: unknown) => node.call('POST', path, JSON.stringify(body));
const get = async (path: string) => (await node.call('GET', path)).json as Record<string, unknown>;

const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: 0 });
const request = {
  task: 'writing',
  candidates: ['costly-model', 'cheap-model'],
  default_model: 'costly-model',
  input_tokens: 1000,
  prices: { 'costly-model': price(1e-5), 'cheap-model': price(1e-6) },
};
const observation = { model: 'cheap-model', task: 'writing', success: true, latency_s: 1 };

beforeEach(() => node.start());

describe('after scores show that a cheap model is better', () => {
  beforeEach(async () => {
    const rows = Object.entries({ 'cheap-model': 0.9, 'costly-model': 0.6 }).flatMap(([model, quality]) =>
      Array.from({ length: 300 }, () => ({ ...observation, model, quality })),
    );
    await post('/v1/observations', rows);
    await eventually('the priors are updated', async () =>
      JSON.stringify(await get('/v1/priors')).includes('cheap-model'),
    );
    await post('/v1/rank', { ...request, taken: 'costly-model' });
    // If the default model were a candidate, the spending ceiling would choose it, to measure its bills.
    for (let i = 0; i < 4; i++) await post('/v1/rank', { ...request, candidates: ['cheap-model'] });
  });

  /** Reports five bills of the default model, and then one of the cheap model. */
  async function reportBills(): Promise<void> {
    for (const model of [...Array<string>(5).fill('costly-model'), 'cheap-model']) {
      const { ranking_id } = (await post('/v1/rank', { ...request, candidates: [model] })).json ?? {};
      await post('/v1/observations', { ...observation, model, tokens: 1010, output_tokens: 10, ranking_id });
    }
  }

  it('reports the saving once the default model has been measured', async () => {
    await reportBills();
    expect((await get('/v1/rank/usage')).cost).toMatchObject({
      requests: 6,
      chosen_usd: expect.closeTo(0.051, 9),
      default_usd: expect.closeTo(0.06, 9),
    });
  });

  it('counts neither shadow requests nor a saving from list prices', async () => {
    expect(await get('/v1/rank/usage')).toMatchObject({
      requests: 4,
      cost: { requests: 0, unmeasured_requests: 4, chosen_usd: 0, default_usd: 0 },
      models: [{ model: 'cheap-model', requests: 4 }],
      scores: { received: 600 },
    });
  });

  it("estimates the default model's quality from the priors", async () => {
    await post('/v1/rank', request);
    expect(await get('/v1/rank/usage')).toMatchObject({
      default_models: ['costly-model'],
      quality: { measured: false, default: expect.closeTo(0.6, 1) },
    });
  });

  it('exports the same numbers as metrics', async () => {
    await reportBills();
    const { cost } = (await get('/v1/rank/usage')) as { cost: { default_usd: number } };
    const { text } = await node.call('GET', '/metrics');
    expect(text).toContain(`router_routing_cost_usd{choice="default"} ${cost.default_usd}\n`);
    expect(text).toContain('router_routed_requests_total{model="unlisted"} 10\n');
    expect(text).toContain('router_scores_total{event="received"} 600\n');
  });

  it('explains each decision with both estimates', async () => {
    await reportBills();
    await post('/v1/rank', request);
    expect(await get('/v1/rank/decisions?limit=1')).toMatchObject({
      decisions: [
        { compared: [{ model: 'cheap-model' }, { model: 'costly-model', expected_cost_usd: expect.closeTo(0.01, 9) }] },
      ],
    });
  });
});

it('estimates a previewed gain from scores that arrive after a restart', async () => {
  const restart = async () => {
    await node.stop();
    await node.start({ SECAGG_PREVIEW: 'true', SECAGG_SCORED_SHARE: '1' });
  };
  await restart();
  const rows = [];
  for (let i = 0; i < 200; i++) {
    const { best: model, ranking_id } = (await post('/v1/rank', { ...request, can_score: true })).json ?? {};
    rows.push({ ...observation, id: `request-${i}`, model, ranking_id });
  }
  await post('/v1/observations', rows);
  await restart();
  const scores = rows.map(({ id, model }) => ({ id, quality: model === 'cheap-model' ? 0.9 : 0.6 }));
  for (let i = 0; i < 2; i++) await post('/v1/scores', scores);
  await eventually('the stored totals are loaded', async () => (await get('/v1/rank/usage')).requests === 200);
  const share = rows.filter(({ model }) => model === 'cheap-model').length / rows.length;
  const { quality, preview } = usageReportSchema.parse(await get('/v1/rank/usage'));
  expect(quality).toMatchObject({
    requests: 200,
    scores: 200,
    measured: true,
    chosen: expect.closeTo(0.6 + 0.3 * share, 3),
  });
  expect(Math.abs((quality?.default ?? NaN) - 0.6)).toBeLessThan(0.06);
  expect(preview?.quality?.measured).toBe(true);
  const { text } = await node.call('GET', '/metrics');
  expect(text).toContain(`router_routing_quality{choice="chosen"} ${quality?.chosen}\n`);
});

it('retains the totals across a restart', async () => {
  await post('/v1/rank', request);
  await node.stop();
  await node.start();
  await post('/v1/rank', request);
  await eventually(
    'the stored totals are loaded',
    async () => (await get('/v1/rank/usage?period=week')).requests === 2,
  );
});

it('seals the stored totals', async () => {
  await post('/v1/rank', request);
  await node.stop();
  const file = readFileSync(join(node.environment().SECAGG_DATA_DIR, 'observations.db'));
  expect(file.includes('costly-model')).toBe(false);
});

describe('the score status', () => {
  it('gives advice while no scores arrive', async () => {
    await post('/v1/rank', request);
    await post('/v1/observations', [observation]);
    expect((await get('/v1/status')).scores).toMatchObject({
      arriving: false,
      routed_requests: 1,
      advice: expect.stringContaining('ROUTER_NODE_JUDGE'),
    });
  });

  it('counts a score that is reported separately', async () => {
    await post('/v1/observations', [{ ...observation, id: 'request-1' }]);
    await post('/v1/scores', { id: 'request-1', quality: 0 });
    expect((await get('/v1/status')).scores).toMatchObject({ arriving: true, received: 1, advice: null });
  });
});
