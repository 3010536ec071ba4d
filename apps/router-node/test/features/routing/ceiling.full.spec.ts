/** Tests the spending ceiling on a real node, and its accounting against a real LiteLLM proxy. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type UsageReport } from '@secagg/routing';
import { callLitellm, deployment, HOOK_CALLBACK, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { useTestNode } from '../../support/use-test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

const node = useTestNode();
const CEILING = { SECAGG_MAX_COST_RATIO: '2', SECAGG_LOG_LEVEL: 'warn' };
const post = async (path: string, body: unknown) => (await node.call('POST', path, JSON.stringify(body))).json;
const getUsage = async () => (await node.call('GET', '/v1/rank/usage')).json as UsageReport;
const listWarnings = async () => JSON.stringify((await node.call('GET', '/v1/status')).json?.warnings);

const toPrice = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });
const prices = { small: toPrice(1e-6), large: toPrice(6e-6) };
const request = { task: 'writing', candidates: ['small', 'large'], default_model: 'small', prices };

/** Starts a node that knows that the large model is far better. */
async function startWithScores(): Promise<void> {
  await node.start(CEILING);
  const rows = Object.entries({ small: 0.3, large: 0.95 }).flatMap(([model, quality]) =>
    Array.from({ length: 200 }, () => ({ model, task: 'writing', success: true, latency_s: 1, quality })),
  );
  await post('/v1/observations', rows);
  await eventually('the priors', async () => (await node.call('GET', '/v1/priors')).text.includes('large'));
}

async function rankMany(count: number): Promise<unknown[]> {
  const models = [];
  for (let i = 0; i < count; i++) models.push((await post('/v1/rank', request))?.best);
  return models;
}

it('continues to repay a large bill after a restart', async () => {
  await startWithScores();
  expect(await rankMany(40)).toContain('large');
  const { ranking_id: id } = (await post('/v1/rank', { ...request, candidates: ['large'] })) ?? {};
  await post('/v1/observations', {
    model: 'large',
    task: 'writing',
    success: true,
    latency_s: 1,
    cost_usd: 1,
    ranking_id: id,
  });
  await node.stop();
  await node.start(CEILING);
  await eventually('the stored totals', async () => (await getUsage()).requests === 41);
  expect((await getUsage()).cost?.excess_usd).toBeCloseTo(1, 1);
  expect(await rankMany(40)).not.toContain('large');
});

it.each([
  [
    '/v1/observations',
    (ranking_id: unknown) => ({ model: 'large', task: 'writing', success: true, latency_s: 1, ranking_id }),
  ],
  [
    '/v1/ingest/litellm',
    (ranking_id: unknown) => ({
      model_group: 'large',
      status: 'success',
      startTime: Date.now(),
      endTime: Date.now(),
      total_tokens: 0,
      response_cost: 0,
      secagg: { ranking_id },
    }),
  ],
])('warns about and avoids a model without bills in %s', async (path, createReport) => {
  await startWithScores();
  for (let i = 0; i < 5; i++) {
    expect(await listWarnings()).not.toContain('bills_unknown');
    await post(path, [createReport((await post('/v1/rank', { ...request, candidates: ['large'] }))?.ranking_id)]);
  }
  expect(await listWarnings()).toMatch(/bills_unknown.*: large/);
  expect(await rankMany(80)).not.toContain('large');
});

it('names the reason why the ceiling cannot work as usual', async () => {
  await node.start(CEILING);
  await post('/v1/rank', request);
  expect(await listWarnings()).not.toContain('ceiling');
  for (const [code, fields] of Object.entries({
    ceiling_without_default: { default_model: undefined },
    ceiling_default_unpriced: { prices: { large: prices.large } },
    ceiling_default_free: { prices: { ...prices, small: toPrice(0) } },
  })) {
    await post('/v1/rank', { ...request, ...fields });
    expect(await listWarnings()).toContain(code);
  }
  for (let i = 0; i < 100; i++) await post('/v1/rank', { ...request, can_score: true, score_cost_usd: 1 });
  expect(await listWarnings()).toContain('ceiling_limits_scores');
});

/** Records the cost that LiteLLM computes for every call, independently of the hook. */
const COST_LOGGER = `
import json
from litellm.integrations.custom_logger import CustomLogger

class CostLogger(CustomLogger):
    async def async_log_success_event(self, kwargs, response_obj, start_time, end_time):
        payload = kwargs["standard_logging_object"]
        with open(__file__ + ".jsonl", "a") as file:
            print(json.dumps([payload["model_group"], payload["response_cost"]]), file=file)

logger = CostLogger()
`;
const CALLS = 200;
/** The mock provider bills 30 tokens for every call. */
const DEFAULT_USD = CALLS * 30e-6;

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
(litellmProgram === undefined ? it.skip : it)(
  "reports the sum of LiteLLM's costs, and stays below the ceiling",
  async () => {
    await startWithScores();
    await node.stop();
    // A higher share makes it all but certain that the judge is called.
    await node.start({ ...CEILING, SECAGG_SCORED_SHARE: '0.2' });
    let largeCalls = 0;
    const provider = await startProvider(({ model }) => {
      if (model === 'judge') return '{"score": 0.6}';
      return model === 'large' && ++largeCalls === 3 ? 500 : `I am ${model}`;
    });
    const folder = node.fleet.folder;
    writeFileSync(join(folder, 'cost_logger.py'), COST_LOGGER);
    const proxy = await startLitellm({
      folder: join(folder, 'litellm'),
      modules: [resolve(__dirname, '../../../../../deploy/litellm/secagg_router.py'), join(folder, 'cost_logger.py')],
      config: {
        model_list: Object.entries({ small: 1e-6, large: 6e-6, judge: 2e-8 }).map(([name, usd]) =>
          deployment(name, provider.url, {}, { input_cost_per_token: usd, output_cost_per_token: usd }),
        ),
        litellm_settings: { callbacks: [HOOK_CALLBACK, 'cost_logger.logger'] },
        router_settings: { model_group_alias: { best: 'small' }, num_retries: 0, disable_cooldowns: true },
      },
      environment: {
        ROUTER_NODE_URL: node.url,
        ROUTER_NODE_CANDIDATES: 'small,large',
        ROUTER_NODE_JUDGE: 'judge',
        ROUTER_NODE_TIMEOUT_MS: '60000',
      },
    });
    try {
      const reasons: (string | null)[] = [];
      let started = 0;
      const callUntil = async (total: number, headers = {}) => {
        while (started < total) {
          const messages = [{ role: 'user', content: `Write poem ${100 + started++} about the sea and the wind.` }];
          const body = { model: 'best', messages, max_tokens: 10 };
          const tagged = { ...headers, 'x-litellm-tags': 'task:writing' };
          reasons.push((await callLitellm(proxy, '/v1/chat/completions', body, tagged)).reason);
        }
      };
      // A bill of the large model would be reported as uncompared if it overtook the first five bills of the default
      // model. The judge may not read redacted calls, so the node does not explore with them.
      await callUntil(5, { 'x-litellm-enable-message-redaction': 'true' });
      await eventually("the default model's bills", async () => Number((await getUsage()).cost?.unbilled_usd) < 1e-13);
      await Promise.all(Array.from({ length: 4 }, () => callUntil(CALLS)));
      expect(reasons).toContain('fallback');

      const log = join(folder, 'litellm/cost_logger.py.jsonl');
      const readCosts = () =>
        (existsSync(log) ? readFileSync(log, 'utf8').split('\n').slice(0, -1) : []).map(
          (line) => JSON.parse(line) as [string, number],
        );
      const sumCosts = (model?: string): number =>
        readCosts().reduce((total, [name, usd]) => total + ((model ?? name) === name ? usd : 0), 0);
      const { requested } = (await getUsage()).scores;
      await eventually("LiteLLM's costs", () => readCosts().length === CALLS + requested);
      // The total includes predictions, which can equal the bills, so it may match before the last report arrives.
      await eventually('all bills', async () => {
        const { cost } = await getUsage();
        const totalUsd = Number(cost?.chosen_usd) + Number(cost?.uncompared_usd);
        return Number(cost?.unbilled_usd) < 1e-13 && Math.abs(totalUsd - sumCosts()) < 1e-13;
      });

      const { cost } = await getUsage();
      expect(cost).toMatchObject({ requests: CALLS, default_usd: expect.closeTo(DEFAULT_USD, 4) });
      // Until the large model is measured, a judge's bill is uncompared if it overtakes the bill of its answer. No
      // other bill may be uncompared.
      expect(Number(cost?.judge_usd) + Number(cost?.uncompared_usd)).toBeCloseTo(sumCosts('judge'), 12);
      expect(cost?.judge_usd).toBeGreaterThan(0);
      // Without the ceiling, nearly every call would go to the large model, at six times the price.
      expect(sumCosts() / DEFAULT_USD).toBeGreaterThan(1.3);
      expect(sumCosts() / DEFAULT_USD).toBeLessThan(2.1);
    } finally {
      await proxy.process.stop();
      provider.close();
    }
  },
  600_000,
);
