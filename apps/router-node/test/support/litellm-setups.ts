/** Describes a LiteLLM proxy with the deployments and routes whose costs and outcomes are easy to count wrongly. */
import { type RawResponse } from '@secagg/mock-services/provider';
import { type Script } from '@secagg/testbed/sources/calls';
import { type ProxySetup } from '@secagg/testbed/sources/reporting-proxy';

const CLAUDE = 'us.anthropic.claude-sonnet-4-20250514-v1:0';
const PROFILE = 'arn:aws:bedrock:us-east-1:111122223333:application-inference-profile/k3x9q2w7e5r1';
const ZERO = { input_cost_per_token: 0, output_cost_per_token: 0 };
const PRICED = { input_cost_per_token: 1e-6, output_cost_per_token: 2e-6 };

/** Each model group has its model, its further `litellm_params` and its `model_info`. */
const DEPLOYMENTS: Readonly<Record<string, readonly [string, object?, object?]>> = {
  gpt: ['openai/gpt-4o'],
  claude: ['anthropic/claude-sonnet-4-5'],
  gem: ['gemini/gemini-2.5-flash'],
  bed: [`bedrock/${CLAUDE}`],
  az: ['azure/gpt-4o', { api_version: '2024-10-21' }],
  local: ['hosted_vllm/local'],
  embedder: ['openai/text-embedding-3-small'],
  reseller: ['openrouter/openai/gpt-4o'],
  'new-claude': ['anthropic/claude-opus-9'],
  'new-gemini': ['gemini/gemini-9-pro'],
  // Without a wildcard, LiteLLM rejects pass-through calls to Bedrock's unlisted models.
  'gemini/*': ['gemini/*'],
  'new-on-bedrock': ['bedrock/converse/us.anthropic.claude-opus-10-v1:0'],
  'new-at-reseller': ['openrouter/anthropic/claude-opus-11'],
  'new-as-base-model': ['hosted_vllm/based', {}, { base_model: 'claude-opus-12' }],
  'new-with-its-name-as-id': ['anthropic/claude-opus-13', {}, { id: 'anthropic/claude-opus-13' }],
  'listed-without-price': ['nvidia_nim/01-ai/yi-large'],
  'only-a-mode': ['hosted_vllm/unpriced', {}, { mode: 'chat' }],
  'zero-in-parameters': ['hosted_vllm/first', ZERO],
  'zero-in-info': ['hosted_vllm/second', {}, { ...ZERO, mode: 'chat' }],
  'zero-for-claude': ['anthropic/claude-opus-14', ZERO],
  'listed-as-free': ['gemini/gemma-3-27b-it'],
  'listed-at-ollama': ['ollama/llama3'],
  profile: [`bedrock/converse/${PROFILE}`, {}, { base_model: CLAUDE }],
  'priced-profile': [`bedrock/converse/${PROFILE}a`, { ...PRICED, base_model: CLAUDE }],
  'profile-as-id': [`bedrock/converse/${CLAUDE}`, { model_id: PROFILE }],
  'claude-in-name-only': ['hosted_vllm/other'],
  merging: ['hosted_vllm/merging', { merge_reasoning_content_in_choices: true }],
};

/** Points every deployment and every tested pass-through route at a mock. */
export function configureProxy({ providerUrl, cloudUrl }: Pick<Script, 'providerUrl' | 'cloudUrl'>): ProxySetup {
  const endpoints: Readonly<Record<string, object>> = {
    anthropic: { api_base: providerUrl },
    azure: { api_base: providerUrl },
    ollama: { api_base: providerUrl },
    gemini: { api_base: cloudUrl },
    bedrock: { api_base: cloudUrl },
  };
  const models = Object.entries(DEPLOYMENTS).map(([name, [model, parameters, info]]) => {
    const endpoint = endpoints[model.split('/')[0]] ?? { api_base: `${providerUrl}/v1` };
    return {
      model_name: name,
      litellm_params: { model, api_key: 'none', ...endpoint, ...parameters },
      model_info: info,
    };
  });
  const providers = ['ANTHROPIC', 'AZURE', 'COHERE', 'GEMINI', 'MISTRAL', 'OLLAMA', 'OPENAI', 'OPENROUTER', 'VLLM'];
  const variables = providers.flatMap((name): [string, string][] => [
    [`${name}_API_BASE`, name === 'GEMINI' ? cloudUrl : providerUrl],
    [`${name}_API_KEY`, 'none'],
  ]);
  const custom = { path: '/custom', target: `${providerUrl}/v1/chat/completions`, headers: {} };
  return {
    config: { model_list: models, general_settings: { pass_through_endpoints: [custom] } },
    environment: {
      ...Object.fromEntries(variables),
      AWS_BEDROCK_RUNTIME_ENDPOINT: cloudUrl,
      AWS_REGION_NAME: 'us-east-1',
      AWS_ACCESS_KEY_ID: 'none',
      AWS_SECRET_ACCESS_KEY: 'none',
      OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT: 'span_only',
    },
  };
}

export const MESSAGES = [{ role: 'user', content: 'Name a city.' }];

export type BuildRequest = (stream: boolean) => readonly [path: string, body: object];

const post =
  (path: string, body: object): BuildRequest =>
  (stream) => [path, { ...body, stream }];
const chat = (path: string, model: string): BuildRequest => post(path, { model, messages: MESSAGES, max_tokens: 99 });
const respond = (path: string, model: string): BuildRequest => post(path, { model, input: 'Name a city.' });
const generate =
  (path: string): BuildRequest =>
  (stream) => [
    `${path}:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`,
    { contents: [{ role: 'user', parts: [{ text: 'Name a city.' }] }] },
  ];
const converse =
  (model: string): BuildRequest =>
  (stream) => [
    `/bedrock/model/${model}/converse${stream ? '-stream' : ''}`,
    { messages: [{ role: 'user', content: [{ text: 'Name a city.' }] }] },
  ];

/** The requests for each row of the table of routes in docs/reference/sources.md. */
export const ROUTES: Readonly<Record<string, readonly BuildRequest[]>> = {
  '`/v1/chat/completions` and its aliases': [
    chat('/v1/chat/completions', 'gpt'),
    chat('/engines/gpt/chat/completions', 'gpt'),
    chat('/openai/deployments/gpt/chat/completions', 'gpt'),
    post('/queue/chat/completions', { model: 'gpt', messages: MESSAGES, priority: 0 }),
  ],
  '`/v1/responses` and its aliases': ['/v1/responses', '/openai/v1/responses', '/cursor/chat/completions'].map((path) =>
    respond(path, 'gpt'),
  ),
  '`/v1/messages`': [chat('/v1/messages', 'claude')],
  '`/v1beta/models/MODEL:generateContent`': [generate('/v1beta/models/gem'), generate('/v1beta/models/local')],
  '`/v1/completions`': [post('/v1/completions', { model: 'local', prompt: 'Name a city.' })],
  '`/v1beta/interactions`': [respond('/v1beta/interactions', 'gem'), respond('/v1beta/interactions', 'local')],
  '`/azure` or `/bedrock`, to a model in `model_list`': [
    chat('/azure/openai/deployments/az/chat/completions', 'az'),
    converse('bed'),
  ],
  'Other pass-through calls': [
    chat('/anthropic/v1/messages', 'claude-sonnet-4-5'),
    chat('/anthropic/v1/messages', 'claude'),
    generate('/gemini/v1beta/models/gemini-2.5-flash'),
    chat('/openai/v1/chat/completions', 'gpt-4o'),
    respond('/openai_passthrough/v1/responses', 'gpt-4o'),
    chat('/mistral/v1/chat/completions', 'mistral-small'),
    chat('/cohere/v2/chat', 'command-r'),
    chat('/openrouter/chat/completions', 'openai/gpt-4o'),
    chat('/vllm/chat/completions', 'local'),
    chat('/vllm/chat/completions', 'unlisted'),
    chat('/nvidia_nim/listed-without-price/v1/chat/completions', 'listed-without-price'),
    chat('/azure/openai/deployments/unlisted/chat/completions', 'unlisted'),
    converse('us.amazon.nova-pro-v1:0'),
    chat('/custom', 'gpt-4o'),
  ],
};

/** Builds a chat completion with fields that the mock provider's answers lack. Without a stream, it has one part. */
export function buildCompletion(parts: readonly object[], stream: boolean, extraUsage: object = {}): RawResponse {
  const head = { id: `gen-${crypto.randomUUID()}`, created: 1, model: 'openai/gpt-4o' };
  const usage = { prompt_tokens: 900, completion_tokens: 100, total_tokens: 1000, ...extraUsage };
  const end = { index: 0, finish_reason: 'stop' };
  if (!stream) {
    const choices = [{ ...end, message: { role: 'assistant', ...parts[0] } }];
    return { status: 200, body: { ...head, object: 'chat.completion', choices, usage } };
  }
  const events = [
    ...parts.map((delta) => ({ choices: [{ index: 0, delta }] })),
    { choices: [{ ...end, delta: {} }] },
    { choices: [], usage },
  ].map((event) => JSON.stringify({ ...head, object: 'chat.completion.chunk', ...event }));
  const body = [...events, '[DONE]'].map((event) => `data: ${event}\n\n`).join('');
  return { status: 200, headers: { 'content-type': 'text/event-stream' }, body };
}
