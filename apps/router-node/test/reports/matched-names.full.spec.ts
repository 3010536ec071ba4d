/** Checks under which signed pair each source's calls count, and that the status agrees. */
import { type NameReport } from '@secagg/client';
import { parseAliases } from '@secagg/gateway-formats/aliases';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { createPayload, createSpan, wrapSpans } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const SETTINGS = { cluster: 'ab'.repeat(8) as never, signalPeriodsDisjoint: true };
const [LARGE, MINI] = ['gpt-4o:general', 'gpt-4o-mini:general'];
const layout = createSignedLayout({ input: 'signals', pairs: { models: ['gpt-4o', 'gpt-4o-mini'], maxRequests: 50 } });
const directory = useTestFolder();
let store: SharingStore;
afterEach(() => store.service.close());

const call = (group: string, model: string, change?: object): Promise<unknown> =>
  store.report([createPayload(group, model, store.nowMs, change)]);
const sendSpan = (attributes: Record<string, string>, success?: boolean): Promise<unknown> =>
  store.report(wrapSpans([createSpan(attributes, store.nowMs, success)]), 'traces');
const readNames = async (): Promise<NameReport> =>
  JSON.parse(Buffer.from(await store.service.names()).toString()) as NameReport;

describe.each([
  ['with periods', true],
  ['without periods', false],
])('%s', (_, hasPeriods) => {
  let startMs: number;
  beforeEach(async () => {
    store = new SharingStore(directory(), {
      layout,
      privacy_units: ['request'],
      ...(hasPeriods && { periods: { min_ms: PERIOD_MS } }),
    });
    startMs = store.nowMs;
    await store.open(SETTINGS);
    await store.service.setSignedPairs(layout.pairs);
    if (hasPeriods) await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
  });

  /** Returns the counts of gpt-4o-mini and gpt-4o. */
  async function runRound(release?: ClaimOutcome): Promise<number[]> {
    store.nowMs += PERIOD_MS;
    const prepare = jest.spyOn(store.service, 'prepare');
    await store.runRound({ ...(hasPeriods && { startMs }), keys: [LARGE], minParticipantsPerGroup: 3 }, release);
    const { counts } = await (prepare.mock.results.at(-1)!.value as ReturnType<typeof store.service.prepare>);
    return [...counts[0].counts].map(Math.round);
  }

  it.each([
    ['a listed model', 'gpt-4o', 'gpt-4o', undefined],
    ['an unlisted label with a listed deployment', 'fast', 'openai/gpt-4o-mini', undefined],
    ['a listed label with an unlisted deployment', 'gpt-4o', 'openai/o3', 1],
  ])('states in the response whether a call of %s is unlisted', async (_name, group, model, unlisted) => {
    const { answer } = await store.report([createPayload(group, model, store.nowMs)]);
    expect([answer.accepted, answer.unlisted]).toEqual([1, unlisted]);
  });

  it('repeats the count of unlisted observations for a retry', async () => {
    const rows = ['gpt-4o', 'o3', 'o3'].map((model) => ({ model, success: true, latency_s: 1 }));
    const send = async () => {
      const batch = { contentType: 'application/json', atomic: false, bounds: DEFAULT_BOUNDS, idempotencyKey: 'k' };
      return (await store.service.accept({ ...batch, body: Buffer.from(JSON.stringify(rows)) })).answer;
    };
    const expected = { accepted: 3, skipped: {}, rejected: [], unlisted: 2 };
    expect([await send(), await send()]).toEqual([expected, expected]);
  });

  it.each([
    ['the deployment', 'gpt-4o', 'openai/gpt-4o-mini', {}],
    ['base_model', 'gpt-4o', 'azure/prod', { base_model: 'azure/gpt-4o-mini' }],
    ["Azure's group", 'gpt-4o-mini', 'azure/gpt-4o', {}],
    ["the hook's deployment", 'gpt-4o', 'gpt-4o', { status: 'failure', secagg: {}, deployment_model: 'gpt-4o-mini' }],
    ['general', 'fast', 'gpt-4o-mini', { request_tags: ['task:poems'] }],
  ])('counts a call once under %s', async (_name, group, model, change) => {
    await call(group, model, change);
    expect((await readNames()).keys).toMatchObject([{ counts_as: MINI, verdict: 'listed', waiting: 1 }]);
    expect(await runRound()).toEqual([1, 0]);
    expect((await store.service.status()).waiting).toBe(0);
  });

  it('reports an unlisted model behind a listed label', async () => {
    await call('gpt-4o', 'ollama/llama3');
    await call('gpt-4o', 'gpt-4o');
    expect(await store.service.status()).toMatchObject({
      unlisted: 1,
      names: { listed: 1, unlisted: 1 },
      missingKeys: { 'ollama/llama3:general': 1 },
      sampling: { sampled: 1 },
    });
    expect(await runRound()).toEqual([0, 1]);
    expect((await store.service.status()).waiting).toBe(hasPeriods ? 0 : 1);
  });

  it.each([{ fast: 'gpt-4o' }, { 'openai/gpt-4o-mini': 'gpt-4o' }])(
    'applies %j to old and new calls',
    async (models) => {
      await call('fast', 'openai/gpt-4o-mini');
      await store.restart(SETTINGS, parseAliases({ models }));
      await call('fast', 'openai/gpt-4o-mini');
      expect(await runRound()).toEqual([0, 2]);
    },
  );

  it('applies a new alias to a round that directly follows the restart', async () => {
    await call('fast', 'unlisted');
    await store.restart(SETTINGS, parseAliases({ models: { fast: 'gpt-4o' } }));
    expect(await runRound()).toEqual([0, 1]);
  });

  it.each([
    [{ 'gpt-4o-mini-20*': 'gpt-4o-mini' }, [0, 2]],
    [{ 'gpt-4o-mini-20*': 'other', 'gpt-4o': 'gpt-4o-mini' }, [2, 0]],
  ])("applies %j alike to a model's waiting successes and failures", async (models, counts) => {
    const request = { 'llm.invocation_parameters': '{"model":"gpt-4o"}' };
    await sendSpan({ ...request, 'llm.model_name': 'gpt-4o-mini-2024-07-18' });
    await sendSpan(request, false);
    await store.restart(SETTINGS, parseAliases({ models }));
    await store.restart(SETTINGS, parseAliases({ models: { other: 'unlisted' } }));
    expect(await runRound()).toEqual(counts);
  });

  it.each(['gpt-4o', undefined])('loses no call to a false catalogue while its policy lists %j', async (model) => {
    await runRound();
    startMs = store.nowMs;
    await store.service.setSignedPairs(model === undefined ? undefined : { ...layout.pairs!, models: [model] });
    await store.service.plan(['fast:general']);
    for (const group of ['fast', 'gpt-4o', 'other']) await call(group, 'openai/gpt-4o-mini');
    await store.service.setSignedPairs(layout.pairs);
    expect(await runRound()).toEqual([3, 0]);
  });

  it("limits a requester once across all of a pair's names", async () => {
    await store.restart({ ...SETTINGS, requestsPerRequester: 2 });
    for (const name of ['gpt-4o', 'openai/gpt-4o', 'gpt-4o-2024-08-06'])
      for (let i = 0; i < 3; i++) await call('fast', name, { end_user: 'busy' });
    await call('fast', 'gpt-4o-mini', { end_user: 'quiet' });
    expect(await runRound()).toEqual([1, 2]);
  });

  it.each([undefined, 'gpt-4o', 'gpt-4o-mini-2024-07-18'])('ignores a stale list of models, %j', async (model) => {
    await store.service.setSignedPairs(model === undefined ? undefined : { ...layout.pairs!, models: [model] });
    await call('gpt-4o', 'openai/gpt-4o-mini');
    expect(await runRound()).toEqual([1, 0]);
  });

  it('ignores a false catalogue from the coordinator', async () => {
    await store.service.plan(['fast:general']);
    await call('fast', 'openai/gpt-4o-mini');
    expect((await readNames()).keys).toMatchObject([{ key: 'fast:general', counts_as: MINI }]);
    expect(await runRound()).toEqual([1, 0]);
  });

  it.each([
    [{ 'gen_ai.request.model': 'gpt-4o' }, 'gen_ai.response.model'],
    [{ 'llm.invocation_parameters': '{"model":"gpt-4o"}' }, 'llm.model_name'],
  ])('counts spans by %j, and warns about other answers', async (request, answer) => {
    await sendSpan({ ...request, [answer]: 'gpt-4o-2024-08-06' });
    await sendSpan(request, false);
    expect((await store.service.status()).warnings).toEqual([]);
    await sendSpan({ ...request, [answer]: 'gpt-4o-mini-2024-07-18' });
    expect((await store.service.status()).warnings).toMatchObject([{ reason: 'model_answers_differ' }]);
    expect(await runRound()).toEqual([0, 3]);
  });

  const MIXED = 'several models answer as';
  const readAdvice = async (): Promise<string[]> =>
    (await store.service.status()).warnings.flatMap(({ remedies }) => remedies.map(({ text }) => text));

  it.each([
    ['auto', ['gpt-4o-mini', 'gpt-4o-mini-2024-07-18', 'auto'], '{"models":{"auto":"gpt-4o-mini"}}'],
    ['gpt-4o', ['gpt-4o-mini'], '{"models":{"gpt-4o":"gpt-4o-mini"}}'],
    ['auto', ['gpt-4o', 'gpt-4o-mini', 'gpt-4o-mini'], MIXED],
    ['auto', ['private', 'gpt-4o-mini'], MIXED],
    ['auto', ['gpt-4o-mini', 'private'], MIXED],
    ['gpt-4o', ['gpt-4o', 'gpt-4o-mini'], MIXED],
  ])('if %s is answered by %j, advises %s', async (name, answers, advice) => {
    await sendSpan({ 'gen_ai.request.model': name, 'gen_ai.response.model': name }, false);
    for (const answer of answers) await sendSpan({ 'gen_ai.request.model': name, 'gen_ai.response.model': answer });
    expect(await readAdvice()).toEqual([expect.stringContaining(advice)]);
  });

  it('suggests no alias for a routed group with two models', async () => {
    for (const model of ['gpt-4o', 'gpt-4o-mini'])
      await call('gpt-4o', '', { deployment_model: model, secagg: { ranking_id: model } });
    expect(await readAdvice()).toEqual([expect.stringContaining(MIXED)]);
  });

  describe('if only the provider shows that a name is from Ollama', () => {
    const request = { 'gen_ai.provider.name': 'ollama', 'gen_ai.request.model': 'gpt-4o' };
    beforeEach(async () => {
      await call('local', 'gpt-4o', { custom_llm_provider: 'ollama_chat' });
      await sendSpan({ ...request, 'gen_ai.response.model': 'gpt-4o' });
      await sendSpan(request, false);
    });

    it('excludes the calls, and suggests no alias', async () => {
      const { warnings } = await store.service.status();
      expect(warnings).toMatchObject([{ reason: 'model_name_ambiguous' }]);
      expect(warnings[0]).toHaveProperty('remedies.0.text', expect.not.stringContaining('alias'));
      expect(await runRound()).toEqual([0, 0]);
    });

    it('applies a later alias to successes and failures alike', async () => {
      await store.restart(SETTINGS, parseAliases({ models: { 'gpt-4o': 'gpt-4o-mini' } }));
      expect((await readNames()).keys[0]).toMatchObject({ counts_as: MINI, waiting: 2 });
      expect(await runRound()).toEqual([2, 0]);
    });
  });

  describe('with a call to Ollama', () => {
    const request = { 'gen_ai.provider.name': 'ollama_chat', 'gen_ai.request.model': 'gpt-4o' };

    it('excludes an untagged name in a span without a requested model', async () => {
      await sendSpan({ 'llm.provider': 'ollama', 'llm.model_name': 'gpt-4o' });
      expect(await runRound()).toEqual([0, 0]);
    });

    it('excludes an untagged name in a LiteLLM row without a group', async () => {
      await call('', 'gpt-4o', { custom_llm_provider: 'ollama' });
      expect(await runRound()).toEqual([0, 0]);
    });

    it("counts LiteLLM's span under its tagged deployment", async () => {
      const group = { ...request, 'gen_ai.request.model': 'gpt-4o-mini' };
      await sendSpan({ ...group, 'litellm.provider.model': 'ollama_chat/gpt-4o:mini' });
      await sendSpan({ ...group, 'litellm.provider.model': 'ollama_chat/gpt-4o' });
      expect(await runRound()).toEqual([1, 0]);
    });

    it('applies a later alias to successes with another answering name', async () => {
      await sendSpan({ ...request, 'gen_ai.response.model': 'ollama_chat/gpt-4o' });
      await sendSpan(request, false);
      await store.restart(SETTINGS, parseAliases({ models: { 'gpt-4o': 'gpt-4o-mini' } }));
      await store.service.status();
      expect(await runRound()).toEqual([2, 0]);
    });
  });

  it("warns about a routed group with another model's name", async () => {
    await call('gpt-4o', '', { deployment_model: 'gpt-4o-mini', secagg: { ranking_id: 'private' } });
    expect((await store.service.status()).warnings).toMatchObject([{ reason: 'model_label_differs' }]);
  });

  it.each([
    ['gpt-4o-*', [{ reason: 'alias_captures_model' }]],
    ['gpt-4o-20*', []],
  ])('checks whether %s captures a listed model', async (pattern, warnings) => {
    await store.restart(SETTINGS, parseAliases({ models: { [pattern]: 'gpt-4o' } }));
    expect((await store.service.status()).warnings).toMatchObject(warnings);
  });

  it("merges a signal's names before the limit, also after an abort", async () => {
    const entry = { success_rate: 1, avg_latency: 1, total_samples: 40 };
    const signal = {
      schema_version: 1,
      aggregation_round: 1,
      participant_count: 1,
      cluster_hash: SETTINGS.cluster,
      timestamp: new Date(store.nowMs).toISOString(),
      request_bounds: { latency_s: 60 },
      reward_signals: { 'openai/gpt-4o:chat': entry, [LARGE]: entry, 'GPT-4o-mini:chat': entry },
    };
    await store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
    expect((await store.service.status()).names).toMatchObject({ listed: 120, unlisted: 0 });
    expect(await runRound('unused')).toEqual([40, 50]);
    expect(await runRound()).toEqual([40, 50]);
    expect((await readNames()).keys).toEqual([]);
  });
});
