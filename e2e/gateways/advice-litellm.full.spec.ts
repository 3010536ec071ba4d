/** Follows a node's recommendations through the newest LiteLLM, with LiteLLM's own prices and parameter checks. */
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { isAllowed, isOrdinaryCall, readSample, type Sample } from '@secagg/comparison/logged-call';
import { type Recommendation } from '@secagg/comparison/report-schema';
import { runComparison } from '@secagg/comparison/run-comparison';
import { GatewayClient } from '@secagg/gateway-client';
import { callLitellm, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { freePort, listen } from '@secagg/test-support/ports';
import { pollUntil, until } from '@secagg/test-support/wait';
import { ComparingNode } from '@secagg/testbed/comparing-node';
import { readLogRecipe } from '@secagg/testbed/sources/litellm-recipes';
import { MOCK_KEY } from '@secagg/test-support/mock-gateway';
import { type Provider, startProvider } from '@secagg/mock-services/provider';
import { CANDIDATES, JUDGE, OUTAGE, POLICY, respondWithUsage } from '../support/billed-models';

type Row = Record<string, unknown> & { response_cost: number };

const schema = { type: 'object', properties: {} };
const tools = [{ type: 'function', function: { name: 'lookup', parameters: schema } }];
const policy = [{ type: 'text', text: POLICY, cache_control: { type: 'ephemeral' } }];
const question = { role: 'user', content: 'Can I return this?' };

/** Each kind of traffic has its own model. The cheapest candidate rejects a temperature. */
const TRAFFIC = [
  { kind: 'plain', model: 'gpt-4o', body: { temperature: 0.2 } },
  {
    kind: 'cached',
    model: 'claude-sonnet-4-6',
    body: { temperature: 0.2, messages: [{ role: 'system', content: policy }, question] },
  },
  {
    kind: 'tool-calling',
    model: 'gpt-4.1',
    body: { tools },
  },
  { kind: 'reasoning', model: 'gpt-5.4', body: { tools, reasoning_effort: 'high' } },
];

const MESSAGES = {
  path: '/v1/messages',
  challenger: 'claude-haiku-4-5',
  body: {
    model: 'claude-sonnet-4-6',
    max_tokens: 8000,
    system: policy,
    messages: [
      question,
      {
        role: 'assistant',
        content: [
          { type: 'thinking', thinking: 'Hmm.', signature: 'c2ln' },
          { type: 'tool_use', id: 'toolu_0', name: 'lookup', input: {} },
        ],
      },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: 'toolu_0', content: 'Shipped' }] },
    ],
    tools: [{ name: 'lookup', input_schema: schema }],
    tool_choice: { type: 'auto' },
    thinking: { type: 'enabled', budget_tokens: 2000 },
    output_config: { format: { type: 'json_schema', schema } },
    stop_sequences: ['END'],
    top_k: 5,
  },
  added: {},
  unrepeatable: [
    { model: 'gpt-4.1', thinking: undefined },
    { container: 'stored' },
    { tools: [{ type: 'web_search_20250305', name: 'web_search' }] },
  ],
};
const RESPONSES = {
  path: '/v1/responses',
  challenger: 'gpt-5-mini',
  body: {
    model: 'gpt-5.4',
    max_output_tokens: 8000,
    instructions: 'Be brief.',
    input: [
      question,
      { type: 'function_call', call_id: 'call_0', name: 'lookup', arguments: '{}' },
      { type: 'function_call_output', call_id: 'call_0', output: 'Shipped' },
    ],
    tools: [{ type: 'function', name: 'lookup', parameters: schema }],
    reasoning: { effort: 'low' },
    text: { format: { type: 'json_schema', name: 'answer', schema } },
  },
  added: { store: false },
  unrepeatable: [
    { model: 'claude-sonnet-4-6' },
    { previous_response_id: 'resp_0' },
    { prompt: { id: 'stored' } },
    { tools: [{ type: 'web_search' }] },
  ],
};

(litellmProgram ? describe : describe.skip)('advice through LiteLLM', () => {
  let provider: Provider;
  let isCacheWarm = true;
  const node = new ComparingNode();
  let litellm: Litellm;
  let gateway: GatewayClient;
  let recommendations: Recommendation[];
  const log = new Map<unknown, Row>();
  const logger = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    const store = (rows: unknown) => (rows as Row[]).forEach((row) => log.set(row.litellm_call_id, row));
    json(request)
      .then(store)
      .then(
        () => response.end(),
        () => response.destroy(),
      );
  });

  /** Makes an application's call, and returns LiteLLM's log of it. */
  async function send(path: string, body: object): Promise<Row> {
    const id = randomUUID();
    const uncached = { cache: { 'no-cache': true, 'no-store': true }, disable_fallbacks: true, ...body };
    await callLitellm(litellm, path, uncached, { authorization: `Bearer ${MOCK_KEY}`, 'x-litellm-call-id': id });
    await until(() => log.has(id));
    return log.get(id)!;
  }
  const sendTraffic = (model: string, body: object) =>
    send('/v1/chat/completions', { model, messages: [question], ...body });

  function startProxy(port: number, logUrl: string): Promise<Litellm> {
    const recipe = readLogRecipe(logUrl);
    const toDeployment = (name: string) =>
      name.startsWith('claude')
        ? { model: `anthropic/${name}`, api_base: provider.url }
        : { model: `openai/${name}`, api_base: `${provider.url}/v1` };
    const filter = {
      guardrail: 'litellm_content_filter',
      mode: 'pre_call',
      blocked_words: [{ keyword: 'return', action: 'MASK' }],
    };
    const config = {
      model_list: [JUDGE, ...CANDIDATES, ...TRAFFIC.map(({ model }) => model)].map((name) => ({
        model_name: name,
        litellm_params: { ...toDeployment(name), api_key: 'none' },
      })),
      guardrails: [{ guardrail_name: 'mask', litellm_params: filter }],
      general_settings: { master_key: MOCK_KEY },
      router_settings: {
        fallbacks: [MESSAGES, RESPONSES].map(({ challenger, body }) => ({ [challenger]: [body.model] })),
      },
      ...recipe,
      litellm_settings: { ...recipe.litellm_settings, cache: true, cache_params: { type: 'local' } },
    };
    return startLitellm({ folder: join(node.directory, '../litellm'), config, modules: [], port });
  }

  beforeAll(async () => {
    provider = await startProvider((call) => respondWithUsage(call, isCacheWarm));
    const port = await freePort();
    const options = `--port ${await freePort()} --gateway http://127.0.0.1:${port} --judge ${JUDGE} --candidates ${CANDIDATES.join()} --traffic all`;
    // Without the check on the judge, a recommendation needs 10 comparisons instead of 50.
    await node.run({ SECAGG_GATEWAY_KEY: MOCK_KEY, SECAGG_COMPARE_MAX_CONTRADICTIONS: '1' }, options.split(' '));
    litellm = await startProxy(port, await listen(logger));
    gateway = new GatewayClient({ url: litellm.url, key: MOCK_KEY });
    await gateway.refreshPrices();
  }, 600_000);
  afterAll(async () => {
    await Promise.all([litellm?.process.kill(), node.process.kill(), gateway?.close()]);
    logger.close().closeAllConnections();
    provider.close();
  });

  describe('after a switch', () => {
    let before: Row[];

    beforeAll(async () => {
      before = await Promise.all(TRAFFIC.map(({ model, body }) => sendTraffic(model, body)));
      // Tests are too rare to keep a cache warm.
      isCacheWarm = false;
      const isDecided = async () => {
        await pause(500);
        ({ recommendations } = await node.getReport());
        const open = recommendations.filter(({ state }) => state !== 'switch');
        const isWaiting = open.length > 0 && open.every(({ summary }) => /waiting|must wait|pays from/.test(summary));
        // Posting copies of the real rows is much quicker than making every call.
        for (const row of recommendations.length === 0 || isWaiting ? before : [])
          await node.sendLogs(300, () => ({
            ...row,
            id: randomUUID(),
            litellm_call_id: randomUUID(),
          }));
        return recommendations.length > 0 && open.length === 0;
      };
      await pollUntil(isDecided, 400_000);
      await node.process.kill();
      isCacheWarm = true;
    }, 600_000);

    it.each(TRAFFIC)('the advice for $kind traffic holds', async (traffic) => {
      const advice = recommendations.find(({ model }) => model === traffic.model)!;
      expect(advice.summary).toMatch(/^Switch/);
      const after = await sendTraffic(advice.recommendation!, traffic.body);
      expect(after.status).toBe('success');
      const saving = 1 - after.response_cost / before[TRAFFIC.indexOf(traffic)].response_cost;
      expect(Math.abs(saving - advice.saving!)).toBeLessThan(0.05);
    });

    it('the advice names the parameter that a cheaper model rejects', () => {
      const { tested } = recommendations.find(({ model }) => model === 'gpt-4o')!;
      expect(tested.at(-1)).toMatchObject({ model: 'gpt-5-mini', errors: [{ cause: 'rejected temperature' }] });
    });
  });

  describe.each([MESSAGES, RESPONSES])('a call to $path', ({ path, challenger, body, added, unrepeatable }) => {
    const compare = (row: Row) =>
      runComparison(
        readSample(row) as Sample,
        { baseline: body.model, challenger, judge: JUDGE, nonce: 'abc' },
        (model, request) => gateway.complete(model, request),
      );
    const listReceived = (model: string, text: string) =>
      provider.calls.filter((call) => call.model === model && JSON.stringify(call).includes(text));
    const ask = (text: string) => JSON.parse(JSON.stringify(body).replace(question.content, text)) as object;

    it('is repeated as the application would send it, without being cached', async () => {
      const text = randomUUID();
      const row = await send(path, ask(text));
      expect(await compare(row)).toMatchObject({ outcome: 'win' });
      await send(path, { ...ask(text), ...added, model: challenger, cache: undefined });
      const [repeated, own] = listReceived(challenger, text);
      expect(repeated).toEqual(own);
      const rows = [...log.values()].filter((entry) => entry.call_type === row.call_type);
      expect(rows.map(({ metadata }) => metadata)).toContainEqual(
        expect.objectContaining({ spend_logs_metadata: { secagg_comparison: expect.any(String) } }),
      );
    });

    it('is repeated without retries or fallbacks', async () => {
      const text = `${OUTAGE} ${randomUUID()}`;
      expect(await compare(await send(path, ask(text)))).toMatchObject({ outcome: 'failure' });
      expect([body.model, challenger].map((model) => listReceived(model, text).length)).toEqual([1, 1]);
    });

    it('is skipped if a repeat would be incomplete or unsafe', async () => {
      const changes = [...unrepeatable, { guardrails: ['mask'] }];
      const rows = await Promise.all(changes.map((change) => send(path, { ...body, ...change })));
      expect(rows.map(readSample)).toEqual(rows.map(() => expect.stringMatching(/^(not_chat|parameters|guardrail)$/)));
    });

    it('is used only privately, and only under its real key', async () => {
      const metadata = {
        user_api_key_hash: 'other',
        user_api_key_alias: 'other',
        user_api_key_team_id: 'other',
        user_api_key_team_alias: 'other',
      };
      const row = await send(path, { ...body, metadata, litellm_metadata: metadata });
      expect([isAllowed(row, ['key:other', 'team:other']), isOrdinaryCall(row)]).toEqual([false, false]);
      expect(readSample({ ...row, cost_finalized: undefined })).toBe('not_chat');
    });
  });
});
