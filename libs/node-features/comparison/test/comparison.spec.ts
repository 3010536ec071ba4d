import { createCompletion, createPayload } from '@secagg/test-support/mock-gateway';
import { type CallFailure } from '../src/call';
import { type ChatRequest } from '../src/chat';
import { isAllowed, readSample, type Sample } from '../src/logged-call';
import { runComparison } from '../src/run-comparison';

describe('a logged call', () => {
  const read = (changes: object) => readSample({ ...createPayload(1), ...changes });
  const withContent = (content: unknown) => ({ messages: [{ role: 'user', content }] });

  it('is repeated with only the allowed fields', () => {
    const tools = [{ type: 'function', function: { name: 'f', parameters: { type: 'object' } } }];
    const unsafe = { api_base: 'x', fallbacks: ['x'], user: 'x', stream: true, extra_headers: {}, top_p: null };
    const { request } = read({ model_parameters: { temperature: 0, tools, ...unsafe } }) as Sample;
    expect(request).toEqual({ temperature: 0, tools, messages: createPayload(1).messages });
  });

  it.each([
    ['not_chat', { call_type: 'aresponses' }],
    ['not_chat', { metadata: { user_api_key_request_route: '/v1/messages' } }],
    ['failed', { error_str: 'Client disconnected the request' }],
    ['cache_hit', { cache_hit: true }],
    ['guardrail', { guardrail_information: [{}] }],
    ['guardrail', { metadata: { applied_guardrails: ['mask'] } }],
    ['mock_response', { api_base: '' }],
    ['no_content', { response: null }],
    ['redacted', withContent('redacted-by-litellm')],
    ['redacted', { response: createCompletion('usual', 'redacted-by-litellm') }],
    ['not_text', withContent([{ type: 'image_url', image_url: {} }])],
    ['parameters', { model_parameters: { tools: [{ type: 'mcp' }] } }],
    ['parameters', { model_parameters: { web_search_options: {} } }],
    ['parameters', { model_parameters: { n: 2 } }],
    ['parameters', { model_parameters: { service_tier: 'flex' } }],
    ['too_large', withContent('x'.repeat(300_000))],
  ])('is skipped as %s (case %#)', (reason, changes) => {
    expect(read(changes)).toBe(reason);
  });

  it('does not confuse a key with a team of the same name', () => {
    const payload = createPayload(1, 'usual', { user_api_key_alias: 'search' });
    expect(['key:search', 'team:search', 'all'].map((entry) => isAllowed(payload, [entry]))).toEqual([
      true,
      false,
      true,
    ]);
  });
});

describe('a comparison', () => {
  const request: ChatRequest = { messages: [{ role: 'user', content: 'Hi' }] };
  const compare = (nonce: string, winners: string[], problems: Record<string, CallFailure['problem']> = {}) =>
    runComparison({ request }, { baseline: 'old', challenger: 'new', judge: 'judge', nonce }, async (model) => {
      if (problems[model]) return { problem: problems[model], model, usd: 0 };
      const text = model === 'judge' ? JSON.stringify({ winner: winners.shift() }) : model;
      return { text, usd: 1, outputTokens: 1, isTruncated: false };
    });

  it.each([
    ['win', '00', ['A', 'B']],
    ['loss', 'f0', ['A', 'B']],
    ['contradiction', '00', ['A', 'A']],
    ['unconfirmed', '00', ['A', 'tie']],
    ['tie', '00', ['tie']],
  ])('has the outcome %s', async (outcome, nonce, winners) => {
    expect(await compare(nonce, [...winners])).toMatchObject({ outcome, judgeUsd: winners.length });
  });

  it("counts only the challenger's own failure", async () => {
    expect(await compare('00', [], { new: 'model_error' })).toMatchObject({ outcome: 'failure' });
    for (const [model, problem] of [
      ['new', 'rate_limit'],
      ['old', 'model_error'],
      ['judge', 'model_error'],
    ] as const)
      expect(await compare('00', [], { [model]: problem })).toMatchObject({ model, problem });
  });
});
