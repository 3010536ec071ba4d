/** The proxy configuration of litellm.full.spec.ts, with one model for each case that affects eligibility or prices. */
import { deployment, HOOK_CALLBACK } from '@secagg/sandbox/litellm';
import { MASTER_KEY } from './litellm-rig';

const CAPABLE = { supports_vision: true, supports_function_calling: true, supports_response_schema: true };
const LIMITED = { supports_vision: false, max_input_tokens: 2000, max_output_tokens: 500 };
export const CANDIDATES = [
  'small',
  'large',
  'limited',
  'spare',
  'claude',
  'gpt',
  'listed',
  'chained',
  'free',
  'cooling',
];

export const configure = (url: string) => ({
  model_list: [
    deployment('small', url),
    // YAML reads a number such as 1e-6 as a string.
    deployment('large', url, { ...CAPABLE, input_cost_per_token: '1e-6', output_cost_per_token: 4e-6 }),
    deployment('limited', url, LIMITED),
    deployment('spare', url, {}, { input_cost_per_token: 2e-6, output_cost_per_token: 3e-6 }),
    deployment('spare', url, {}, { input_cost_per_token: 1e-6, output_cost_per_token: 5e-6 }),
    deployment('claude', url, {}, { model: 'anthropic/claude', api_base: url }),
    deployment('gpt', url, {}, { model: 'openai/gpt' }),
    deployment('listed', url, {}, { model: 'openai/gpt-4o' }),
    deployment('chained', url),
    deployment('free', url, { input_cost_per_token: 0, output_cost_per_token: 0 }),
    deployment('cooling', url, {}, { cooldown_time: 3600 }),
    deployment('embedder', url, { mode: 'embedding' }),
    deployment('unknown', url, { mode: undefined }),
    deployment('wild/*', url, {}, { model: 'openai/*' }),
  ],
  general_settings: { master_key: MASTER_KEY },
  litellm_settings: { callbacks: [HOOK_CALLBACK] },
  router_settings: {
    model_group_alias: { best: 'small', nickname: 'large' },
    fallbacks: [{ best: ['spare'] }, { chained: ['large'] }],
    num_retries: 0,
    // Only a rejected provider key starts a cooldown.
    allowed_fails: 1e6,
    allowed_fails_policy: { AuthenticationErrorAllowedFails: 1 },
  },
});
