/** Tests how deploy/litellm routes and reports calls in a real LiteLLM proxy. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '@secagg/test-support/wait';
import { CANDIDATES, configure } from './support/litellm-models';
import { describeWithLitellm, LitellmRig, MASTER_KEY, promptFor, type Route, ROUTES } from './support/litellm-rig';

const [CHAT, , MESSAGES, RESPONSES] = ROUTES;

describeWithLitellm('the LiteLLM hook', () => {
  // One test waits for this timeout.
  const rig = new LitellmRig(configure, { ROUTER_NODE_TIMEOUT_MS: '8000' });
  const messages = [{ role: 'user', content: 'Write a poem.' }];
  /** Identifies the reports of the current test. */
  let tag: string;
  beforeEach(() => void (tag = randomUUID()));
  const call = (route: Route, body: object = {}, content: string | object[] = 'Write a poem.') =>
    rig.call(route, { ...promptFor(route, content), ...body }, { 'x-litellm-tags': tag });
  const findLines = (pattern: RegExp) => rig.litellm.lines.filter((line) => pattern.test(line));
  const waitForLines = async (pattern: RegExp) => {
    await eventually(`a log line that matches ${pattern.source}`, () => findLines(pattern).length > 0);
    return findLines(pattern);
  };
  const waitForRanking = () => eventually('a ranked call', async () => (await rig.chat()).reason === 'ranked');

  describe.each(ROUTES.flatMap((route) => [false, true].map((stream) => ({ route, stream }))))(
    'on $route with stream=$stream',
    ({ route, stream }) => {
      it('sends a call for best to the top-ranked model', async () => {
        const response = await call(route, { stream });
        expect(response).toMatchObject({ status: 200, model: 'large', text: expect.stringContaining('I am large') });
        expect(rig.calledModels).toEqual(['large']);
        expect(rig.rankRequests).toMatchObject([{ candidates: CANDIDATES, default_model: 'small', messages }]);
        const rows = await rig.waitForRows(tag);
        const { caller } = rig.rankRequests[0];
        expect(rows).toMatchObject([
          { status: 'success', model_group: 'large', found_task: 'writing', metadata: { user_api_key_hash: caller } },
        ]);
        // The node derives the speed from this count. LiteLLM counts the text itself if a stream has no usage.
        expect(rows[0].completion_tokens).toBeGreaterThanOrEqual(stream ? 1 : 10);
        expect(rows[0].secagg.outcome).toBeUndefined();
        expect(JSON.stringify([rows, caller])).not.toMatch(/poem|I am|sk-master/);
      });

      it('falls back if the model fails, and reports both attempts', async () => {
        rig.behaviours = { large: 503 };
        expect(await call(route, { stream })).toMatchObject({ status: 200, model: 'spare', reason: 'fallback' });
        const rows = await rig.waitForRows(tag, 2);
        const secagg = { ranking_id: 'id-1', request_id: rows[0].secagg.request_id ?? 'missing' };
        expect(rows).toMatchObject([
          { status: 'failure', model_group: 'large', secagg },
          { status: 'success', model_group: 'spare', secagg: { ...secagg, ranking_id: 'private' } },
        ]);
      });

      it.each(['gpt', 'claude'])('reports the response id that the caller of %s received', async (model) => {
        const { text } = await call(route, { model, stream });
        const id = stream ? /"id": ?"([^"]+)"/.exec(text)?.[1] : (JSON.parse(text) as { id: string }).id;
        const [{ secagg }] = await rig.waitForRows(tag);
        expect([secagg.returned_ids, secagg.outcome]).toEqual([expect.arrayContaining([id]), undefined]);
      });
    },
  );

  describe('when it requests a ranking', () => {
    it('sends the known prices and omits the unknown ones', async () => {
      await call(CHAT);
      expect(rig.rankRequests[0].prices).toEqual({
        large: { input_usd_per_token: 1e-6, output_usd_per_token: 4e-6 },
        spare: { input_usd_per_token: 2e-6, output_usd_per_token: 5e-6 },
        listed: { input_usd_per_token: 2.5e-6, output_usd_per_token: 1e-5, cache_read_usd_per_token: 1.25e-6 },
        free: { input_usd_per_token: 0, output_usd_per_token: 0 },
      });
    });

    it('sends the size of the request, and does not explore', async () => {
      await call(CHAT, { max_tokens: 70 }, 'word'.repeat(1000));
      const [request] = rig.rankRequests;
      expect(request).toMatchObject({ prefer: 'balanced', input_tokens: 1002, max_output_tokens: 70 });
      expect([request.exploration, request.can_score]).toEqual([undefined, undefined]);
    });

    it('accepts a preference in a header', async () => {
      await rig.chat({}, { 'x-secagg-prefer': 'Cost' });
      expect(rig.rankRequests).toMatchObject([{ prefer: 'cost' }]);
    });

    it.each(['x-secagg-prefer', 'x-secagg-can-score'])('rejects an invalid %s header', async (name) => {
      expect(await rig.chat({}, { [name]: 'maybe' })).toMatchObject({
        status: 400,
        text: expect.stringContaining(name),
      });
    });

    it.each([true, false])('passes score_requested=%s to an application that scores', async (wantsScore) => {
      rig.node.wantsScore = wantsScore;
      const { headers } = await rig.chat({}, { 'x-secagg-can-score': 'true' });
      expect(headers.get('x-secagg-score-requested')).toBe(wantsScore ? 'true' : null);
    });
  });

  describe('when a model cannot handle the request', () => {
    beforeEach(() => void (rig.node.preferred = ['limited', 'large']));
    const url = 'data:image/png;base64,AAAA';
    const tool = { name: 'search', parameters: { type: 'object', properties: {} } };
    const schema = { name: 'result', schema: { type: 'object' } };

    it.each<[string, Route, object, (string | object[])?]>([
      ['an image', CHAT, {}, [{ type: 'image_url', image_url: { url } }]],
      [
        'an image',
        MESSAGES,
        {},
        [{ type: 'image', source: { type: 'base64', media_type: 'image/png', data: 'AAAA' } }],
      ],
      ['an image', RESPONSES, {}, [{ type: 'input_image', image_url: url }]],
      ...ROUTES.map((route): [string, Route, object, string] => ['a long prompt', route, {}, 'word '.repeat(2500)]),
      ['a long system prompt', MESSAGES, { system: 'word '.repeat(2500) }],
      ['a long output', CHAT, { max_tokens: 600 }],
      ['a long output', RESPONSES, { max_output_tokens: 600 }],
      ['tools', CHAT, { tools: [{ type: 'function', function: tool }] }],
      ['tools', MESSAGES, { tools: [{ name: tool.name, input_schema: tool.parameters }] }],
      ['tools', RESPONSES, { tools: [{ type: 'function', ...tool }] }],
      ['a JSON schema', CHAT, { response_format: { type: 'json_schema', json_schema: schema } }],
      ['a JSON schema', RESPONSES, { text: { format: { type: 'json_schema', ...schema } } }],
    ])('skips it for %s on %s', async (...[, route, body, content]) => {
      expect((await call(route, body, content)).status).toBe(200);
      expect(rig.calledModels).toEqual(['large']);
    });

    it('compares only the tokens of the prompt with max_input_tokens', async () => {
      expect((await call(CHAT, { max_tokens: 500 }, 'word '.repeat(1500))).model).toBe('limited');
    });

    it('offers the node only the models that accept a parameter', async () => {
      rig.node.preferred = ['listed', 'large'];
      expect(await call(CHAT, { reasoning_effort: 'low' })).toMatchObject({ status: 200, model: 'large' });
      expect(rig.rankRequests[0].candidates).not.toContain('listed');
    });

    it('logs how to make a model of unknown mode a candidate', () => {
      expect(findLines(/is not a candidate/)).toEqual([expect.stringMatching(/model unknown .* `mode: chat`/)]);
    });
  });

  describe('when models fail', () => {
    it('tries the fallbacks for best, then the ranking', async () => {
      rig.node.preferred = ['large', 'gpt'];
      rig.behaviours = { large: 500, spare: 404 };
      expect((await call(CHAT)).model).toBe('gpt');
      expect(rig.calledModels).toEqual(['large', 'spare', 'gpt']);
    });

    it('returns an error if every stream is cut before any content', async () => {
      const cut = { fault: 'cut', beforeContent: true } as const;
      rig.behaviours = { large: cut, spare: cut, small: cut };
      expect(await call(CHAT, { stream: true })).toMatchObject({
        model: 'large',
        text: expect.stringContaining('"error"'),
      });
    });

    it('returns the first error after three failures', async () => {
      rig.behaviours = { large: 503, spare: 500, small: 500 };
      expect(await call(CHAT)).toMatchObject({ status: 503, text: expect.stringContaining('large failed') });
      expect(rig.calledModels).toHaveLength(3);
    });

    it('honours disable_fallbacks', async () => {
      rig.behaviours = { large: 503 };
      expect((await call(CHAT, { disable_fallbacks: true })).status).toBe(503);
    });

    it.each(ROUTES)("credits the model that answered after LiteLLM's own fallback on %s", async (route) => {
      rig.node.preferred = ['chained'];
      rig.behaviours = { chained: 500 };
      expect(await call(route)).toMatchObject({ status: 200, model: 'large', reason: 'fallback' });
      expect(await rig.waitForRows(tag, 2)).toMatchObject([
        { status: 'failure', model_group: 'chained' },
        { status: 'success', model_group: 'large' },
      ]);
    });

    it("marks LiteLLM's cooldown responses, and falls back from them", async () => {
      rig.node.preferred = ['cooling'];
      rig.behaviours = { cooling: 401 };
      await eventually('a cooldown', async () => (await rig.chat({ model: 'cooling' })).status === 429);
      expect((await call(CHAT)).model).toBe('spare');
      expect((await rig.waitForRows(tag, 2))[0]).toMatchObject({
        model_group: 'cooling',
        secagg: { outcome: 'cooldown' },
      });
    });

    // provider-behaviours.full.spec.ts covers the other combinations of a route and a provider's API.
    describe.each<{ route: Route; model: string }>([
      { route: CHAT, model: 'large' },
      { route: '/v1/completions', model: 'gpt' },
      { route: '/v1/completions', model: 'claude' },
      { route: '/v1/messages', model: 'gpt' },
      { route: RESPONSES, model: 'claude' },
    ])('in a stream from $model on $route', ({ route, model }) => {
      it.each(['disconnect', 'error_event'] as const)('reports one failure for the fault %s', async (fault) => {
        rig.behaviours = { [model]: { fault } };
        await call(route, { model, stream: true });
        await rig.waitForRows(tag);
        // The report of a later call shows that reporting continues, and that no second row follows.
        await call(CHAT, { model: 'small' });
        const rows = await rig.waitForRows(tag, 2);
        const results = rows.map((row) => [row.model_group, row.status === 'failure' || 'outcome' in row.secagg]);
        expect(results).toEqual([
          [model, true],
          ['small', false],
        ]);
      });
    });

    it.each([CHAT, RESPONSES])('reports that an empty response on %s was truncated', async (route) => {
      rig.behaviours = { gpt: { fault: 'truncated' } };
      await call(route, { model: 'gpt' });
      const [{ response, secagg }] = await rig.waitForRows(tag);
      expect(response).toMatchObject(
        route === CHAT ? { choices: [{ finish_reason: 'length' }] } : { status: 'incomplete' },
      );
      expect(secagg.outcome).toBeUndefined();
    });

    it('reports the message of an overflow that arrives as an event', async () => {
      rig.behaviours = { gpt: { fault: 'overflow_event', beforeContent: true } };
      await call(RESPONSES, { model: 'gpt', stream: true });
      expect(await rig.waitForRows(tag)).toMatchObject([
        {
          status: 'failure',
          error_information: { error_message: expect.stringContaining('exceeds the context window') },
        },
      ]);
    });
  });

  describe('when the caller gives up', () => {
    const abandoned = { status: 'failure', model_group: 'large', error_information: { error_code: 499 } };
    const start = (route: Route, stream: boolean, signal?: AbortSignal) =>
      fetch(`${rig.litellm.url}${route}`, {
        method: 'POST',
        headers: { authorization: `Bearer ${MASTER_KEY}`, 'x-litellm-tags': tag },
        body: JSON.stringify({ model: 'best', stream, ...promptFor(route, 'Hello') }),
        signal,
      });

    it.each(ROUTES)('reports when a stream on %s last had content', async (route) => {
      rig.behaviours = { large: { fault: 'stall' } };
      await (await start(route, true)).body?.cancel();
      expect(await rig.waitForRows(tag)).toMatchObject([
        { ...abandoned, secagg: { last_content_s: expect.any(Number) } },
      ]);
      // LiteLLM also logs the partial answer, which must not count.
      await call(CHAT, { model: 'small' });
      expect((await rig.waitForRows(tag, 2)).map((row) => row.model_group)).toEqual(['large', 'small']);
    });

    it.each(ROUTES.flatMap((route) => [false, true].map((stream) => [route, stream] as const)))(
      'reports the wait for a silent model on %s with stream=%s',
      async (route, stream) => {
        rig.behaviours = { large: { fault: 'hang' } };
        const controller = new AbortController();
        const response = start(route, stream, controller.signal).catch(() => undefined);
        await eventually('the provider to be called', () => rig.calledModels.length > 0);
        controller.abort();
        await response;
        expect(await rig.waitForRows(tag)).toMatchObject([
          { ...abandoned, secagg: stream ? { first_content_s: null } : {} },
        ]);
      },
    );

    it.each([
      [CHAT, { timeout: 0.2 }] as const,
      ...[CHAT, RESPONSES, MESSAGES].map((route) => [route, { stream: true, stream_ttft_timeout: 0.2 }] as const),
    ])("reports the caller's own timeout on %s with %j likewise", async (route, fields) => {
      rig.behaviours = { large: { fault: 'stall', beforeContent: true } };
      await call(route, { model: 'large', ...fields });
      await call(CHAT, { model: 'small' });
      expect(await rig.waitForRows(tag, 2)).toMatchObject([abandoned, { model_group: 'small' }]);
    });
  });

  describe('in a conversation', () => {
    it('sends the same opening and the earlier reply in every turn', async () => {
      await call(CHAT);
      const history = [
        ...messages,
        { role: 'assistant', content: 'I am large' },
        { role: 'user', content: 'Shorter.' },
      ];
      await rig.chat({ messages: [{ role: 'system', content: 'It is 10:05.' }, ...history], litellm_session_id: 's' });
      const [first, second] = rig.rankRequests.map(({ conversation }) => conversation);
      const [{ secagg }] = await rig.waitForRows(tag);
      expect(secagg.portable_ids).toEqual([secagg.response_ids?.[0]]);
      expect(first).toEqual({ opening: expect.stringMatching(/^[0-9a-f]{64}$/), first_turn: true });
      expect(second).toEqual({ ...first, first_turn: false, session: 's', continues: [secagg.response_ids?.[0]] });
    });

    it('sends previous_response_id to its model even without the node', async () => {
      const { id } = JSON.parse((await call(RESPONSES)).text) as { id: string };
      rig.node.rankStatus = 422;
      expect(await call(RESPONSES, { previous_response_id: id })).toMatchObject({ status: 200, model: 'large' });
    });

    it('sends excerpts of the first three and last eight user messages', async () => {
      await rig.chat({
        messages: Array.from({ length: 20 }, (_, i) => ({ role: 'user', content: `${i}`.repeat(3000) })),
      });
      const sent = (rig.rankRequests[0].messages as { content: string }[]).map(({ content }) => content);
      expect(sent.map((text) => text.slice(0, 2)).join(' ')).toBe('00 11 22 12 13 14 15 16 17 18 19');
      expect(sent.at(-1)).toHaveLength(4001);
    });
  });

  describe('with unusual input', () => {
    it.each<[string, object, string]>([
      ['tags that are not a list', { tags: 7 }, 'writing'],
      ['log metadata that is not an object', { spend_logs_metadata: 'x' }, 'writing'],
      ['a task in another script', { tags: ['task:翻译'] }, encodeURIComponent('翻译')],
      ['spaces around the task', { tags: ['task: code '] }, 'code'],
      ['a line break in the task', { tags: ['task:a\r\nb'] }, 'a%0D%0Ab'],
    ])('answers a call with %s', async (_, metadata, task) => {
      const { status, model, headers } = await rig.chat({ metadata });
      expect([status, model, headers.get('x-secagg-task')]).toEqual([200, 'large', task]);
    });

    it('answers a call with a lone surrogate', async () => {
      const direct = await call(CHAT, { model: 'large' }, 'half \ud83d');
      expect((await call(CHAT, {}, 'half \ud83d')).status).toBe(direct.status);
    });

    it('keeps ranking after one caller names an invalid task', async () => {
      expect((await rig.chat({ metadata: { tags: ['task:code:review'] } })).reason).toBe('default');
      expect((await rig.chat()).reason).toBe('ranked');
      expect(await rig.waitForRows('task:code:review')).toMatchObject([{ messages }]);
    });
  });

  describe('for calls that name a model', () => {
    it('reports the call without ranking it', async () => {
      expect([(await call(CHAT, { model: 'small' })).model, rig.rankRequests]).toEqual([null, []]);
      expect(await rig.waitForRows(tag)).toMatchObject([{ status: 'success', model_group: 'small', messages }]);
    });

    it.each([
      ['nickname', 'large'],
      ['wild/card', 'wild/card'],
    ])('counts %s under %s', async (model, group) => {
      await call(CHAT, { model });
      expect(await rig.waitForRows(tag)).toMatchObject([{ model_group: group }]);
    });

    it('reports the price of a free model', async () => {
      await call(CHAT, { model: 'free' });
      const price = { input_cost_per_token: 0, output_cost_per_token: 0, is_free: true };
      expect(await rig.waitForRows(tag)).toMatchObject([{ model_map_information: { model_map_value: price } }]);
    });

    it('does not report an unknown price as free', async () => {
      await call(CHAT, { model: 'small' });
      const [row] = await rig.waitForRows(tag);
      const price = { input_cost_per_token: 0, output_cost_per_token: 0, mode: expect.any(String) };
      expect(row).not.toMatchObject({ model_map_information: { model_map_value: price } });
    });
  });

  it('prints the headers shown in docs/features/route-requests.md', async () => {
    const page = readFileSync(resolve(__dirname, '../../../../docs/features/route-requests.md'), 'utf8');
    const [, example] = /^```bash litellm\n([\s\S]*?)^```$/m.exec(page) ?? [];
    const script = `LITELLM_KEY=${MASTER_KEY}\n${example.replace('http://127.0.0.1:4000', rig.litellm.url)}`;
    const { stdout } = await promisify(execFile)('bash', ['-c', script]);
    expect(stdout).toBe('x-secagg-model: large\r\nx-secagg-task: writing\r\nx-secagg-reason: ranked\r\n');
  });

  describe('when the node has problems', () => {
    it('loses no report while ingestion fails', async () => {
      Object.assign(rig.node, { ingestDelayMs: 300, ingestStatus: 503 });
      await Promise.all(Array.from({ length: 100 }, () => call(CHAT, { model: 'small' })));
      await waitForLines(/not accepting reports/);
      rig.node.ingestStatus = 202;
      const rows = await rig.waitForRows(tag, 100);
      expect([rows.length, new Set(rows.map((row) => row.litellm_call_id)).size]).toEqual([100, 100]);
    });

    it('uses the default model after a timeout, and warns once', async () => {
      rig.node.rankDelayMs = 60_000;
      for (const response of await Promise.all([rig.chat(), rig.chat(), rig.chat()]))
        expect([response.status, response.model, response.reason, response.headers.get('x-secagg-warning')]).toEqual([
          200,
          'small',
          'default',
          'ranking_timeout',
        ]);
      await eventually('a warning', () => rig.warnings.some(({ code }) => code === 'ranking_timeout'));
      rig.node.rankDelayMs = 0;
      await waitForRanking();
      expect(await waitForLines(/ROUTER_NODE_TIMEOUT_MS/)).toEqual([
        expect.stringContaining('calls for best go to small'),
      ]);
    });

    it('keeps an unranked call out of rounds', async () => {
      rig.node.rankStatus = 422;
      await call(CHAT, { metadata: { spend_logs_metadata: { secagg_ranking_id: 'forged' } } });
      const rows = await rig.waitForRows(tag);
      expect([rows[0].secagg.ranking_id, JSON.stringify(rows)]).toEqual([
        'private',
        expect.not.stringContaining('forged'),
      ]);
    });

    it.each([
      [401, 'ROUTER_NODE_TOKEN'],
      [403, 'allowedHosts'],
      [404, 'ROUTER_NODE_URL'],
    ])('logs the fix for status %d', async (status, advice) => {
      rig.node.rankStatus = status;
      expect((await rig.chat()).reason).toBe('default');
      rig.node.rankStatus = 200;
      await waitForRanking();
      expect(await waitForLines(new RegExp(`status ${status}: `))).toEqual([expect.stringContaining(advice)]);
    });

    it('reports a guess and warns once if the node lacks evidence', async () => {
      rig.node.state = 'no_evidence';
      expect([(await rig.chat()).reason, (await rig.chat()).reason]).toEqual(['guess', 'guess']);
      expect(await waitForLines(/is guessing/)).toEqual([
        expect.stringMatching(/secagg names http:\/\/127\.0\.0\.1:\d+/),
      ]);
    });
  });

  // This test stops the proxy, so it has to be the last one.
  it('delivers all reports before the proxy exits', async () => {
    rig.node.ingestDelayMs = 500;
    await Promise.all(Array.from({ length: 20 }, () => call(CHAT, { model: 'small' })));
    await rig.litellm.process.stop();
    expect(rig.rows.filter((row) => row.request_tags?.includes(tag))).toHaveLength(20);
    expect(findLines(/secagg_router cannot/)).toEqual([]);
  });
});
