/** Checks that the hook, the log and the spans of a real LiteLLM proxy give a round the same counts, alone and together. */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ExportRequest } from '@secagg/mock-services/otlp';
import { type Provider, startProvider } from '@secagg/mock-services/provider';
import { type SpanRecorder, startSpanRecorder } from '@secagg/mock-services/span-recorder';
import {
  callLitellm,
  deployment,
  HOOK_CALLBACK,
  type Litellm,
  litellmProgram,
  startLitellm,
} from '@secagg/sandbox/litellm';
import { eventually } from '@secagg/test-support/wait';
import { readLogRecipe, readSpanRecipe, SPAN_FORMATS } from '@secagg/testbed/sources/litellm-recipes';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const MODELS = ['breaking', 'chained', 'down', 'flaky', 'silent', 'up'];
const MASTER_KEY = 'sk-master';
const AUTHENTICATION = `
from litellm.constants import LITELLM_PROXY_MASTER_KEY_ALIAS
from litellm.proxy._types import UserAPIKeyAuth

async def authenticate(request, api_key):
    if api_key == "${MASTER_KEY}":
        return UserAPIKeyAuth(api_key=LITELLM_PROXY_MASTER_KEY_ALIAS)
    field = {"user": "user_id", "team": "team_id"}.get(api_key.split("-")[0], "api_key")
    return UserAPIKeyAuth(**{field: api_key})
`;

interface Scenario {
  readonly name: string;
  readonly model: string;
  /** Each login makes one call, and all calls have the same id. */
  readonly logins: readonly string[];
  readonly stream?: boolean;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly samples: number;
}

const CALLERS = ['sk-a', 'sk-b', 'user-a', 'user-b', 'team-a', 'team-b'];
/** The hook hashes each of these, because none is a key's hash. The last one is a JWT. */
const OTHER_LOGINS = [MASTER_KEY, 'custom-a', 'eyJa.eyJb.c'];
const PATHS = ['/v1/chat/completions', '/v1/responses', '/v1/messages'];
const SCENARIOS: readonly Scenario[] = [
  { name: 'a retry', model: 'flaky', logins: ['sk-a'], samples: 1 },
  { name: 'a retried stream', model: 'flaky', logins: ['sk-a'], stream: true, samples: 1 },
  { name: 'a fallback', model: 'down', logins: ['sk-a'], samples: 1 },
  { name: 'a fallback that fails too', model: 'chained', logins: ['sk-a'], samples: 1 },
  {
    name: "a fallback within a client's retry",
    model: 'down',
    logins: ['sk-a'],
    headers: { 'x-stainless-retry-count': '1' },
    samples: 0,
  },
  { name: 'a caller who reuses an id', model: 'up', logins: ['sk-a', 'sk-a'], samples: 1 },
  { name: 'callers who share an id', model: 'up', logins: CALLERS, samples: 6 },
  { name: 'failing callers who share an id', model: 'down', logins: CALLERS, samples: 6 },
  { name: 'failing callers without a virtual key', model: 'down', logins: OTHER_LOGINS, samples: 3 },
  ...PATHS.map((path) => ({
    name: `a fallback before the content on ${path}`,
    model: 'silent',
    logins: ['sk-a'],
    stream: true,
    path,
    samples: 1,
  })),
  {
    name: 'a fallback in mid-stream',
    model: 'breaking',
    logins: ['sk-a'],
    stream: true,
    path: '/v1/responses',
    samples: 1,
  },
];

type Report = Parameters<SharingStore['report']>;
const folder = useTestFolder();

async function countRound(reports: readonly Report[]): Promise<object[]> {
  const store = SharingStore.withPairs(mkdtempSync(join(folder(), 'store-')), { models: MODELS });
  await store.open({ shareModels: undefined });
  try {
    for (const report of reports) await store.report(...report);
    const sums = await store.runRound();
    return Object.entries(sums).map(([pair, { samples, successes }]) => ({ pair, samples, successes }));
  } finally {
    await store.service.close();
  }
}

const countAnswers = (requests: readonly ExportRequest[]): number =>
  requests
    .flatMap(({ resourceSpans }) => resourceSpans)
    .flatMap(({ scopeSpans }) => scopeSpans)
    .flatMap(({ spans }) => spans)
    .filter(({ attributes }) => attributes?.some(({ key }) => key === 'gen_ai.response.finish_reasons')).length;

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
const describeWithLitellm = litellmProgram === undefined ? describe.skip : describe;

describeWithLitellm.each(SPAN_FORMATS)('with %s', (variable) => {
  let directory: string;
  let provider: Provider;
  let logReceiver: Provider;
  let hookReceiver: Provider;
  let recorder: SpanRecorder;
  let proxy: Litellm;

  beforeAll(async () => {
    let flakyCalls = 0;
    provider = await startProvider(({ model }) => {
      if (model === 'breaking' || model === 'silent')
        return { fault: 'error_event', beforeContent: model === 'silent' };
      const fails = model === 'chained' || model === 'down' || (model === 'flaky' && flakyCalls++ % 2 === 0);
      return fails ? 500 : 'An answer';
    });
    hookReceiver = await startProvider(() => ({ status: 202, body: { accepted: 1, rejected: [] } }));
    logReceiver = await startProvider(() => ({ status: 200, body: {} }));
    recorder = await startSpanRecorder();
    directory = mkdtempSync(join(tmpdir(), 'secagg-spans-'));
    writeFileSync(join(directory, 'logins.py'), AUTHENTICATION);
    const log = readLogRecipe(logReceiver.url);
    proxy = await startLitellm({
      folder: directory,
      modules: [join(__dirname, '../../../../deploy/litellm/secagg_router.py')],
      environment: {
        ...readSpanRecipe(variable, recorder.url),
        ROUTER_NODE_URL: hookReceiver.url,
        // Each call waits for its spans, which would otherwise take 5 s.
        OTEL_BSP_SCHEDULE_DELAY: '100',
      },
      config: {
        model_list: MODELS.map((model) =>
          deployment(model, provider.url, {}, { model: `openai/${model}`, max_retries: 0 }),
        ),
        general_settings: { custom_auth: 'logins.authenticate' },
        router_settings: {
          num_retries: 1,
          disable_cooldowns: true,
          fallbacks: [
            ...['breaking', 'down', 'silent'].map((model) => ({ [model]: ['up'] })),
            { chained: ['down', 'up'] },
          ],
        },
        litellm_settings: {
          ...log.litellm_settings,
          callbacks: ['otel', ...log.litellm_settings.callbacks, HOOK_CALLBACK],
        },
        callback_settings: log.callback_settings,
      },
    });
  }, 300_000);

  afterAll(async () => {
    await proxy?.process.stop();
    for (const server of [provider, hookReceiver, logReceiver, recorder]) server.close();
    rmSync(directory, { recursive: true, force: true });
  });

  async function record(scenario: Scenario): Promise<Record<'hook' | 'log' | 'spans', Report[]>> {
    const { model, logins, stream, path = PATHS[0] } = scenario;
    hookReceiver.calls.length = 0;
    logReceiver.calls.length = 0;
    recorder.received.length = 0;
    const listExports = (): ExportRequest[] => recorder.received.map(({ request }) => request);
    const callId = randomUUID();
    const listRows = ({ calls }: Provider): object[] =>
      calls.flat().filter((row) => 'litellm_call_id' in row && row.litellm_call_id === callId);
    const messages = [{ role: 'user', content: 'A question' }];
    const body = { model, stream, ...(path === '/v1/responses' ? { input: messages } : { messages, max_tokens: 50 }) };
    for (const [index, login] of logins.entries()) {
      const headers = { authorization: `Bearer ${login}`, 'x-litellm-call-id': callId, ...scenario.headers };
      expect((await callLitellm(proxy, path, body, headers)).status).toBe(200);
      await eventually('the span of the answer', () => countAnswers(listExports()) > index);
    }
    // LiteLLM logs only the first failure of a call.
    const rows = logins.length * (model === 'up' ? 1 : 2);
    const hookRows = model === 'chained' ? 3 : rows;
    await eventually(
      'the rows',
      () => listRows(logReceiver).length >= rows && listRows(hookReceiver).length >= hookRows,
    );
    return {
      hook: listRows(hookReceiver).map((row) => [row, 'litellm']),
      log: listRows(logReceiver).map((row) => [row, 'litellm']),
      spans: listExports().map((request) => [request, 'traces']),
    };
  }

  it.each(SCENARIOS)('agrees with the hook and the log about $name', async (scenario) => {
    const { model, samples } = scenario;
    const expected =
      samples === 0 ? [] : [{ pair: `${model}:general`, samples, successes: model === 'up' ? samples : 0 }];
    const { hook, log, spans } = await record(scenario);
    const orders = {
      log,
      spans,
      logFirst: [...log, ...spans],
      spansFirst: [...spans, ...log],
      hook,
      hookFirst: [...hook, ...spans, ...log],
      hookLast: [...log, ...spans, ...hook],
      // Among failures in different batches, the first report counts.
      ...(model === 'chained' ? {} : { crossed: [...[...spans].reverse(), ...log] }),
    };
    for (const [order, reports] of Object.entries(orders))
      expect({ order, counts: await countRound(reports) }).toEqual({ order, counts: expected });
  });
});
