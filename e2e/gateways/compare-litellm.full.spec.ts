/** Goes from `secagg start`, through a real LiteLLM without the hook, to a recommendation. */
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { callLitellm, deployment, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { freePort, listen } from '@secagg/test-support/ports';
import { sum } from '@secagg/sandbox/statistics';
import { until } from '@secagg/test-support/wait';
import { ComparingNode } from '@secagg/testbed/comparing-node';
import {
  createQuestion,
  MOCK_KEY,
  MOCK_MODELS,
  type MockGateway,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { parse } from 'yaml';

(litellmProgram ? describe : describe.skip)('comparisons through LiteLLM', () => {
  let provider: MockGateway;
  let node: ComparingNode;
  let litellm: Litellm;
  const sent: object[] = [];
  /** A second log, which the node never sees. LiteLLM would lose a batch if its idle connection were just closing. */
  const logged: { model_group: string; response_cost: number }[] = [];
  const audit = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    void json(request).then((rows) => response.end(String(logged.push(...(rows as typeof logged)))));
  });
  const call = (body: object) =>
    callLitellm(litellm, '/v1/chat/completions', body, { authorization: `Bearer ${MOCK_KEY}` });
  const sumCosts = (isTest: boolean) =>
    sum(logged.filter((row) => (row.model_group !== 'usual') === isTest).map((row) => row.response_cost));

  async function sendUserCall(): Promise<void> {
    const body = {
      model: 'usual',
      messages: [{ role: 'user', content: createQuestion(sent.length) }],
      temperature: 0.5,
      stream: false,
    };
    sent.push(body);
    expect((await call(body)).text).toContain('answer of usual');
  }

  beforeAll(async () => {
    provider = await startMockGateway();
    const port = await freePort();
    node = await ComparingNode.start(`http://127.0.0.1:${port}`);
    const printed = parse(/^litellm_settings:.*\n.*\n.*/m.exec(node.output)![0].replace('<token>', node.token)) as {
      litellm_settings: { callbacks: string[] };
      callback_settings: object;
    };
    const config = {
      model_list: Object.entries(MOCK_MODELS).map(([name, { usd }]) =>
        deployment(
          name,
          provider.url,
          {},
          { api_key: MOCK_KEY, input_cost_per_token: usd, output_cost_per_token: usd },
        ),
      ),
      general_settings: { master_key: MOCK_KEY },
      litellm_settings: {
        ...printed.litellm_settings,
        callbacks: [...printed.litellm_settings.callbacks, 'audit'],
        cache: true,
        cache_params: { type: 'local' },
      },
      callback_settings: {
        ...printed.callback_settings,
        audit: { callback_type: 'generic_api', endpoint: await listen(audit), headers: {} },
      },
    };
    litellm = await startLitellm({ folder: join(node.directory, '../litellm'), config, modules: [], port });
    await node.waitForSummary('Switch', () => Promise.all(Array.from({ length: 4 }, sendUserCall)));
  }, 600_000);
  afterAll(async () => {
    await Promise.all([litellm?.process.kill(), node.process.kill()]);
    audit.close().closeAllConnections();
    provider.close();
  });

  it('recommends the model that is better and cheaper', async () => {
    expect((await node.getReport()).recommendations).toMatchObject([
      { model: 'usual', state: 'switch', recommendation: 'better', saving: expect.closeTo(0.75) },
    ]);
  });

  it("leaves the users' calls unchanged", () => {
    const received = provider.calls.map(({ body }) => body).filter(({ model }) => model === 'usual');
    expect(new Set(received)).toEqual(new Set(sent));
  });

  it("counts only the users' calls as traffic", async () => {
    await until(
      async () => (await node.getReport()).eligible >= sent.length && logged.length === provider.calls.length,
    );
    expect(await node.getReport()).toMatchObject({
      eligible: sent.length,
      daily_bill_usd: expect.closeTo(sumCosts(false), 8),
    });
  });

  it("stays within the budget by LiteLLM's own costs", async () => {
    await until(async () => Math.abs((await node.getReport()).spent_usd - sumCosts(true)) < 1e-9);
    expect(sumCosts(true)).toBeLessThanOrEqual(0.05 * 28 * sumCosts(false));
  });

  it('leaves no answer in the response cache', async () => {
    const { body } = provider.calls.find((received) => received.body.model === 'better')!;
    const isCached = async () => (await call(body)).headers.has('x-litellm-cache-key');
    expect(await isCached()).toBe(false);
    await until(isCached);
  });
});
