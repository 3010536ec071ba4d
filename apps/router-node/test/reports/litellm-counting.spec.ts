/** Checks the costs and outcomes that the node derives from the hook, the log and the spans of one real LiteLLM proxy. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { Evaluations } from '@secagg/gateway-formats/otlp/evaluations';
import { type Row } from '@secagg/gateway-formats/rows';
import { MAPPERS } from '@secagg/gateway-formats/sources';
import { type ScriptedResponse } from '@secagg/mock-services/provider';
import { readCallDetails } from '@secagg/node-routing/reports/call-details';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { eventually } from '@secagg/test-support/wait';
import {
  PROXY_KEY,
  type Report,
  type ReportedCall,
  type ReportingProxy,
  type ReportingSource,
  startReportingProxy,
} from '@secagg/testbed/sources/reporting-proxy';
import { DROPPED_FIELDS, listReadFields, hasField } from '../support/forwarded-fields';
import { buildCompletion, configureProxy, MESSAGES, ROUTES } from '../support/litellm-setups';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const SOURCES: readonly ReportingSource[] = ['hook', 'log', 'spans'];
const CHAT = '/v1/chat/completions';
const JSON_OBJECT = { response_format: { type: 'json_object' } };
const REDACTED = { 'x-litellm-enable-message-redaction': 'true' };
const RETRY = { 'x-stainless-retry-count': '1' };
const OWN_KEY = { cost: 0.0002, is_byok: true, cost_details: { upstream_inference_cost: 0.004 } };

const settings = {
  names: createNames(createAliases(NO_ALIASES), { defaultTask: 'general', foundTasks: [] }, () => false),
  taskAttribute: 'secagg.task',
  countRateLimits: true,
  evaluations: new Evaluations({}),
};

const mapReports = (call: ReportedCall, source: ReportingSource): Row[] =>
  call
    .listReports(source)
    .flatMap((report) => MAPPERS[source === 'spans' ? 'traces' : 'litellm'](report, settings))
    .filter((row) => row.kind !== 'skip' || row.reason !== 'no_model_call');

/** Waits until the source has reported at least one of the calls. */
async function readRows(source: ReportingSource, ...calls: ReportedCall[]): Promise<Row[]> {
  const list = (): Row[] => calls.flatMap((call) => mapReports(call, source));
  await eventually(`a report from the ${source}`, () => list().length > 0);
  return list();
}

function describeOutcome(row: Row): string {
  if (row.kind !== 'observation') return row.kind === 'skip' ? row.reason : row.kind;
  return row.observation.success ? 'success' : 'failure';
}

function describeCost(row: Row): string {
  if (row.kind !== 'observation') return describeOutcome(row);
  return row.observation.cost_usd === undefined ? 'unknown' : String(Number(row.observation.cost_usd.toPrecision(6)));
}

/** Returns the results of the hook, the log and the spans, in this order. */
async function describeCall(call: ReportedCall, describeRow: (row: Row) => string): Promise<string> {
  const rows = await Promise.all(SOURCES.map((source) => readRows(source, call)));
  return rows.flat().map(describeRow).join(', ');
}

/** Returns the cells of the hook, the log and the spans in each row of the manual's table. */
function readRouteTable(): Record<string, string[]> {
  const page = readFileSync(join(__dirname, '../../../../docs/reference/sources.md'), 'utf8');
  const [table] = page.slice(page.indexOf('| Route | Hook |')).split('\n\n', 1);
  const rows = table.split('\n').slice(2);
  return Object.fromEntries(rows.map((row) => row.slice(2, -2).split(' | ')).map(([name, ...cells]) => [name, cells]));
}

(litellmProgram === undefined ? describe.skip : describe)('a real LiteLLM proxy', () => {
  let proxy: ReportingProxy;
  /** All calls precede the tests, which then need not wait for each batch of reports. */
  const plannedCalls: (() => Promise<void>)[] = [];
  beforeAll(async () => {
    proxy = await startReportingProxy(configureProxy);
    for (const makeCall of plannedCalls) await makeCall();
  }, 900_000);
  afterAll(() => proxy.stop());

  function planCall(...request: Parameters<ReportingProxy['call']>): () => ReportedCall {
    let call: ReportedCall;
    plannedCalls.push(async () => {
      call = await proxy.call(...request);
    });
    return () => call;
  }

  const planChat = (model: string, fields: object, response: ScriptedResponse, headers = {}): (() => ReportedCall) =>
    planCall(CHAT, { model, messages: MESSAGES, ...fields }, response, headers);

  describe.each([false, true])('with stream=%s', (stream) => {
    const ollama = { response: 'Oslo', done: true, done_reason: 'stop', prompt_eval_count: 20, eval_count: 10 };

    describe.each([
      ['new-claude', 'unknown, unknown, unknown'],
      ['new-gemini', 'unknown, unknown, unknown'],
      ['gemini/gemini-8-pro', 'unknown, unknown, unknown'],
      ['new-on-bedrock', 'unknown, unknown, unknown'],
      ['new-at-reseller', 'unknown, unknown, unknown'],
      ['new-as-base-model', 'unknown, unknown, unknown'],
      ['new-with-its-name-as-id', 'unknown, unknown, unknown'],
      ['listed-without-price', 'unknown, unknown, unknown'],
      ['only-a-mode', 'unknown, unknown, unknown'],
      ['zero-in-parameters', '0, 0, unknown'],
      ['zero-in-info', '0, 0, unknown'],
      ['zero-for-claude', '0, 0, unknown'],
      ['listed-at-ollama', '0, 0, unknown'],
      ['listed-as-free', '0, unknown, unknown'],
    ])('for the model %s', (model, costs) => {
      const response = model.endsWith('ollama') ? { status: 200, body: `${JSON.stringify(ollama)}\n` } : 'Oslo';
      const getCall = planChat(model, { stream }, response);

      it(`reports the costs ${costs}`, async () => {
        expect(await describeCall(getCall(), describeCost)).toBe(costs);
      });

      it('marks only a free model as free', async () => {
        await readRows('hook', getCall());
        const entry = { is_free: costs.startsWith('0') };
        expect(getCall().listReports('hook')).toMatchObject([{ model_map_information: { model_map_value: entry } }]);
      });
    });

    describe("with the operator's provider key at OpenRouter", () => {
      const response = buildCompletion([{ content: 'Oslo' }], stream, OWN_KEY);
      const getCall = planChat('reseller', { stream }, response);
      const getRedacted = planChat('reseller', { stream }, response, REDACTED);

      it('reports the whole bill if the source shows it', async () => {
        expect(await describeCall(getCall(), describeCost)).toBe(`0.0042, ${stream ? 0.0002 : 0.0042}, 0.0002`);
      });

      it('reports the whole bill of a redacted call', async () => {
        expect((await readRows('hook', getRedacted())).map(describeCost)).toEqual(['0.0042']);
      });
    });

    describe("with a bill in the caller's metadata", () => {
      const getCall = planChat('gpt', { stream, metadata: { usage_object: OWN_KEY } }, 'Oslo');

      it("reports the price list's cost", async () => {
        expect(await describeCall(getCall(), describeCost)).toBe('0.00015, 0.00015, 0.00015');
      });
    });

    describe.each([
      ['profile', 'success', 'failure'],
      ['priced-profile', 'success', 'failure'],
      ['profile-as-id', 'success', 'success'],
      ['claude-in-name-only', 'failure', 'failure'],
    ])("for Claude's exceptions behind %s", (model, outcome, inSpans) => {
      const toolCall = { id: 'call_1', type: 'function', function: { name: 'find', arguments: '{}' } };
      const afterTool = {
        tools: [{ type: 'function', function: { name: 'find', parameters: { type: 'object' } } }],
        messages: [
          ...MESSAGES,
          { role: 'assistant', tool_calls: [toolCall] },
          { role: 'tool', tool_call_id: 'call_1', content: 'Oslo' },
        ],
      };
      const fenced = '```json\n{}\n```';
      const getFenced = planChat(model, { stream, ...JSON_OBJECT }, fenced);
      const getRedacted = planChat(model, { stream, ...JSON_OBJECT }, fenced, REDACTED);
      const getSilent = planChat(model, { stream, ...afterTool }, model.includes('profile') ? '' : { text: '' });

      it(`counts JSON in a code block as a ${outcome}`, async () => {
        expect(await describeCall(getFenced(), describeOutcome)).toBe(`${outcome}, ${outcome}, success`);
      });

      it('counts a redacted code block alike', async () => {
        expect((await readRows('hook', getRedacted())).map(describeOutcome)).toEqual([outcome]);
      });

      it(`counts silence after a tool as a ${outcome}`, async () => {
        expect(await describeCall(getSilent(), describeOutcome)).toBe(`${outcome}, ${outcome}, ${inSpans}`);
      });
    });
  });

  describe.each<[string, object, string, string]>([
    ['valid JSON', JSON_OBJECT, '{"city":"Oslo"}', 'success, success, success'],
    ['prose instead of JSON', JSON_OBJECT, 'Oslo', 'failure, failure, success'],
    ['text', {}, 'Oslo', 'success, success, success'],
    ['nothing', {}, '', 'failure, failure, failure'],
  ])('when merged reasoning precedes %s', (_, fields, content, outcomes) => {
    const response = buildCompletion([{ reasoning_content: 'Hm' }, ...(content ? [{ content }] : [])], true);
    const getCall = planChat('merging', { stream: true, ...fields }, response);
    const getRedacted = planChat('merging', { stream: true, ...fields }, response, REDACTED);

    it('judges only the answer', async () => {
      expect(await describeCall(getCall(), describeOutcome)).toBe(outcomes);
    });

    it('judges a redacted call alike', async () => {
      expect((await readRows('hook', getRedacted())).map(describeOutcome)).toEqual(outcomes.split(', ', 1));
    });
  });

  describe('on its routes', () => {
    const table = readRouteTable();
    const requests = Object.entries(ROUTES).flatMap(([name, builders]) =>
      builders.map((build) => [build(false)[0], name, build] as const),
    );

    it('has requests for every row of the manual', () => {
      expect(Object.keys(ROUTES)).toEqual(Object.keys(table));
    });

    describe.each(requests)('%s (%#)', (path, name, build) => {
      const calls: { stream: boolean; outcome: string; call: ReportedCall }[] = [];
      plannedCalls.push(async () => {
        for (const stream of [false, true])
          for (const [outcome, response] of Object.entries({ success: 'Oslo', failure: 503 }))
            calls.push({ stream, outcome, call: await proxy.call(...build(stream), response, RETRY) });
      });

      // An operator's own route has no span of a model call.
      it.each(path === '/custom' ? ['hook' as const, 'log' as const] : SOURCES)(
        'counts both outcomes or neither in the %s',
        async (source) => {
          const cell = table[name][SOURCES.indexOf(source)];
          const counted = calls.filter(({ stream }) => cell === 'counts' || (cell === 'without a stream' && !stream));
          const skipped = calls.filter((call) => !counted.includes(call)).map(({ call }) => call);
          expect(calls.filter(({ call }) => !call.hasReachedProvider)).toEqual([]);
          const marks = new Set<boolean>();
          for (const { call, outcome } of counted) {
            const rows = await readRows(source, call);
            expect(rows.map(describeOutcome)).toEqual([outcome]);
            marks.add('isClientRetry' in rows[0]);
          }
          // LiteLLM omits the mark of a retry on some routes, but then for every outcome.
          if (source === 'spans' || (source === 'log' && path.startsWith('/azure/')))
            expect(marks.size).toBeLessThan(2);
          else expect(marks).not.toContain(false);
          const reasons = skipped.length === 0 ? [] : (await readRows(source, ...skipped)).map(describeOutcome);
          expect(reasons.filter((reason) => reason !== 'unsupported_route')).toEqual([]);
        },
      );
    });

    describe.each([
      ['/v1/embeddings', 'embedder', { status: 200, body: { data: [{ index: 0, embedding: [1] }], usage: {} } }],
      ['/v1/responses/compact', 'gpt', 'Oslo'],
    ])('%s', (path, model, answer) => {
      const calls: ReportedCall[] = [];
      plannedCalls.push(async () => {
        for (const response of [answer, 503]) calls.push(await proxy.call(path, { model, input: 'Oslo' }, response));
      });

      it('counts neither outcome', async () => {
        for (const call of calls) {
          await eventually('a span', () => JSON.stringify(call.listReports('spans')).includes('litellm.call_type'));
          expect(mapReports(call, 'spans')).toEqual([]);
          for (const source of ['hook', 'log'] as const)
            expect((await readRows(source, call)).map(describeOutcome)).toEqual(['call_type']);
        }
      });
    });

    it("counts no other of LiteLLM's call types", async () => {
      const api = (await (await fetch(`${proxy.url}/openapi.json`)).json()) as {
        components: { schemas: { CallTypes: { enum: string[] } } };
      };
      const row = { status: 'success', model: 'main', startTime: 1.8e9, endTime: 1.8e9, completion_tokens: 1 };
      const counted = api.components.schemas.CallTypes.enum.filter(
        (type) => (MAPPERS.litellm({ ...row, call_type: type }, settings) as Row).kind === 'observation',
      );
      expect(new Set(counted.map((type) => type.replace(/^a(?!nthropic)/, '')))).toEqual(
        new Set([
          ...['completion', 'text_completion', 'anthropic_messages', 'responses'],
          ...['generate_content', 'generate_content_stream', 'create_interaction'],
        ]),
      );
    });
  });

  describe('when the node has responded to a batch of the log with 503', () => {
    const getCall = planChat('gpt', {}, 'Oslo');

    it('sends the batch again', async () => {
      await readRows('log', getCall());
      expect(proxy.rejectedRows).not.toEqual([]);
      expect(proxy.listReports('log').slice(0, proxy.rejectedRows.length)).toEqual(proxy.rejectedRows);
    });
  });

  describe("when OpenAI's and Anthropic's SDKs succeed at their second attempt", () => {
    const ATTEMPTS = 12;
    const folder = useTestFolder();
    let calls: ReportedCall;
    plannedCalls.push(async () => {
      const python = join(dirname(litellmProgram!), 'python');
      const args = [join(__dirname, '../support/retrying_clients.py'), proxy.url, PROXY_KEY];
      calls = await proxy.record([500, 'Oslo'], async () => {
        await promisify(execFile)(python, args, { env: {} });
        return { status: 200 };
      });
    });

    // The spans have the header only for chat completions.
    it.each([
      ['hook', { samples: 2, successes: 0 }, { samples: 4, successes: 0 }],
      ['log', { samples: 2, successes: 0 }, { samples: 4, successes: 0 }],
      ['spans', { samples: 4, successes: 2 }, { samples: 6, successes: 2 }],
    ] as const)('excludes the marked retries in the %s', async (source, claude, gpt) => {
      await eventually('the reports', () => mapReports(calls, source).length >= ATTEMPTS);
      // Spans count under the group's name, and rows under the deployment's model.
      const store = SharingStore.withPairs(folder(), { models: ['claude', 'claude-sonnet-4-5', 'gpt', 'gpt-4o'] });
      await store.open({ shareModels: undefined });
      try {
        const reports = calls.listReports(source);
        if (source === 'spans') await store.report({ resourceSpans: [{ scopeSpans: [{ spans: reports }] }] }, 'traces');
        else await store.report(reports);
        expect(Object.values(await store.runRound())).toMatchObject([claude, gpt]);
      } finally {
        await store.service.close();
      }
    });
  });

  describe("for the fields that the node reads in LiteLLM's log", () => {
    const details = {
      cache_read_input_tokens: 5,
      cache_creation_input_tokens: 6,
      prompt_tokens_details: { cached_tokens: 5 },
      completion_tokens_details: { reasoning_tokens: 7 },
      input_tokens_details: { cached_tokens: 5 },
      output_tokens_details: { reasoning_tokens: 7 },
    };
    const tools = [{ type: 'function', function: { name: 'find', parameters: { type: 'object' } } }];
    const format = { type: 'json_schema', schema: { type: 'object' } };
    const answer = buildCompletion([{ content: '{}' }], false, { ...OWN_KEY, ...details });
    const calls = [
      planChat('reseller', { ...JSON_OBJECT, n: 1 }, answer),
      planChat('gpt', { tools, stream: true }, 'Oslo'),
      planChat('gpt', {}, ''),
      planChat('gpt', {}, 503),
      planChat('zero-in-info', {}, 'Oslo'),
      planChat('listed-without-price', {}, 'Oslo'),
      planCall('/v1/responses', { model: 'gpt', input: 'Hi', text: { format: { type: 'json_object' } } }, '{}'),
      planCall(
        '/v1/messages',
        { model: 'claude', messages: MESSAGES, max_tokens: 99, output_config: { format } },
        '{}',
      ),
      planCall('/v1beta/interactions', { model: 'gem', input: 'Hi' }, 'Oslo'),
    ];
    const listReports = async (source: ReportingSource): Promise<Report[]> => {
      for (const getCall of calls) await readRows(source, getCall());
      return calls.flatMap((getCall) => getCall().listReports(source));
    };

    it('forwards each field from the hook, or lists it as dropped', async () => {
      const [logged, forwarded] = [await listReports('log'), await listReports('hook')];
      const read = listReadFields(logged, (value) => {
        const row = MAPPERS.litellm(value, settings) as Row;
        readCallDetails({ source: 'litellm', value, row, settings });
      });
      const dropped = read.filter((path) => !forwarded.some((row) => hasField(row, path)));
      expect(dropped).toEqual(Object.values(DROPPED_FIELDS).flat().sort());
    });
  });
});
