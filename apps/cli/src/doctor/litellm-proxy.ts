/**
 * Sends the doctor's requests to a LiteLLM proxy. Findings never quote the proxy's error messages, because those can
 * contain parts of the caller's key or of a provider's key.
 */
import { randomUUID } from 'node:crypto';
import { parseServiceUrl } from '@secagg/client';
import { readKeyFile } from '@secagg/host';
import { UsageError } from '../output';
import { serviceUrl } from '../parse';
import { fault, type Finding, ok } from './finding';

const LIVENESS_TIMEOUT_MS = 10_000;
const CALL_TIMEOUT_MS = 120_000;
/** The smallest limit that OpenAI's Responses API accepts. */
export const MAX_OUTPUT_TOKENS = 16;

const KEY_ADVICE = 'set LITELLM_KEY, or pass --litellm-key-file';
const HOOK_ADVICE =
  "run `secagg litellm init` in the directory of the proxy's config.yaml, add the settings that it prints, and " +
  'restart the proxy. If the proxy sets ROUTER_NODE_MODEL, pass that name as --litellm-model';

export interface Proxy {
  readonly url: string;
  readonly key?: string;
  /** The name of the virtual model. */
  readonly model: string;
}

/** Parses the proxy's URL. It accepts a trailing `/v1`, because OpenAI clients are configured that way. */
export function parseProxyUrl(text: string): string {
  const { origin, prefix, socketPath, authorization } = parseServiceUrl(serviceUrl(text));
  if (socketPath !== undefined) throw new UsageError('--litellm must be an http:// or https:// URL');
  if (authorization !== undefined) throw new UsageError(`--litellm must not contain credentials; ${KEY_ADVICE}`);
  return origin + prefix.replace(/\/v1$/, '');
}

/** Reads the key from the file, or else from LITELLM_KEY. A proxy without a master key needs none. */
export function readProxyKey(file: string | undefined): string | undefined {
  const source = file === undefined ? 'LITELLM_KEY' : '--litellm-key-file';
  const text = file === undefined ? process.env.LITELLM_KEY : Buffer.from(readKeyFile(source, file)).toString();
  const key = text?.trim().replace(/^Bearer +/, '') ?? '';
  if (key === '' && file === undefined) return undefined;
  if (!/^[\x21-\x7e]+$/.test(key)) throw new UsageError(`${source} must contain one key, without white space`);
  return key;
}

/** Checks that the URL belongs to a LiteLLM proxy. This request is sent without the key. */
export async function checkLiveness({ url }: Proxy): Promise<Finding> {
  try {
    const signal = AbortSignal.timeout(LIVENESS_TIMEOUT_MS);
    const response = await fetch(`${url}/health/liveliness`, { redirect: 'manual', signal });
    const isAlive = (await response.text()).includes("I'm alive");
    if (response.ok && isAlive) return ok('litellm', `the proxy at ${url} responds`);
    const detail = `${url}/health/liveliness did not respond like a LiteLLM proxy (status ${response.status})`;
    return fault('litellm_not_a_proxy', detail, "pass the proxy's base URL, such as http://127.0.0.1:4000");
  } catch (error) {
    const detail = `cannot reach ${url}: ${describeNetworkError(error)}`;
    return fault('litellm_unreachable', detail, 'start the proxy, or correct the URL in --litellm');
  }
}

export interface Choice {
  readonly model: string;
  readonly reason: string;
  /** True if the hook received a ranking. The reason does not show this, because the node can select `default` too. */
  readonly isRanked: boolean;
}

export interface TestCall {
  readonly findings: Finding[];
  /** The hook's response headers, if the call succeeded. */
  readonly choice?: Choice;
}

/** Makes one paid call to the virtual model. */
export async function makeTestCall(proxy: Proxy): Promise<TestCall> {
  const { url, key, model } = proxy;
  // A unique prompt bypasses the proxy's cache, whose responses are not counted.
  const messages = [{ role: 'user', content: `Reply with the word OK. (${randomUUID()})` }];
  let response: Response;
  let body: string;
  try {
    response = await fetch(`${url}/v1/chat/completions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(key === undefined ? {} : { authorization: `Bearer ${key}` }) },
      body: JSON.stringify({ model, messages, max_tokens: MAX_OUTPUT_TOKENS }),
      redirect: 'manual',
      signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
    });
    body = await response.text();
  } catch (error) {
    const detail = `the call to ${model} did not finish: ${describeNetworkError(error)}`;
    return { findings: [fault('litellm_call_failed', detail, "see the proxy's log for the cause")] };
  }
  const [selected, reason, task] = ['model', 'reason', 'task'].map((name) => response.headers.get(`x-secagg-${name}`));
  if (selected === null || reason === null) return { findings: [explainUnroutedCall(proxy, response.status, body)] };
  const loaded = ok('litellm_hook', `the hook handles calls to ${model}`);
  if (response.ok) return { findings: [loaded], choice: { model: selected, reason, isRanked: Boolean(task) } };
  const detail = `the call to ${model} went to ${selected} and failed with status ${response.status}`;
  const action = `check that this key can call ${selected} by name; the proxy's log has the error`;
  return { findings: [loaded, fault('litellm_call_failed', detail, action)] };
}

/** Explains a response that lacks the hook's headers. */
function explainUnroutedCall({ key, model }: Proxy, status: number, body: string): Finding {
  // A proxy without a database responds to every key except the master key with status 400.
  if (status === 401 || status === 403 || body.includes('no_db_connection')) {
    const detail = key === undefined ? 'the proxy requires a key' : `the proxy rejected the key (status ${status})`;
    return fault('litellm_key_rejected', detail, `${KEY_ADVICE}, with a key that may call ${model} and its candidates`);
  }
  if (status === 200) return fault('litellm_hook_missing', `the proxy answered ${model} without the hook`, HOOK_ADVICE);
  if (/Invalid model name|no healthy deployments/i.test(body))
    return fault('litellm_hook_missing', `the proxy does not know the model ${model}`, HOOK_ADVICE);
  const detail = `the call to ${model} failed with status ${status}, and the hook did not route it`;
  const action = "check the key's budget and rate limits, and see the proxy's log for the cause";
  return fault('litellm_call_failed', detail, action);
}

function describeNetworkError(error: unknown): string {
  const { name, cause } = error as { name?: string; cause?: { code?: string } };
  return name === 'TimeoutError' ? 'timed out' : (cause?.code ?? 'the connection failed');
}
