/** Sends the doctor's requests to a LiteLLM proxy. */
import { randomUUID } from 'node:crypto';
import { type Condition } from '@secagg/conditions/condition';
import { ConnectionPool } from '@secagg/coordinator-api/connection/connection-pool';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { readKeyText } from '@secagg/host/key-file';
import { SecaggError } from '@secagg/schema';
import { UsageError } from '../base/output';
import { serviceUrl } from '../base/parse';
import { type Finding, ok, report } from './finding';
import { callFailed, hookMissing, KEY_ADVICE, keyRejected, notAProxy, proxyUnreachable } from './litellm-conditions';

const LIVENESS_TIMEOUT_MS = 10_000;
const CALL_TIMEOUT_MS = 120_000;
/** The smallest limit that OpenAI's Responses API accepts. */
export const MAX_OUTPUT_TOKENS = 16;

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
  const text = file === undefined ? process.env.LITELLM_KEY : readKeyText(source, file);
  const key = text?.trim().replace(/^Bearer +/, '') ?? '';
  if (key === '' && file === undefined) return undefined;
  if (!/^[\x21-\x7e]+$/.test(key)) throw new UsageError(`${source} must contain one key, without white space`);
  return key;
}

/** Follows the proxy rules of the other clients, because `fetch` can send a loopback request through `HTTP_PROXY`. */
async function send(
  url: string,
  path: string,
  timeoutMs: number,
  post?: { headers: Record<string, string>; body: string },
) {
  const pool = new ConnectionPool(parseServiceUrl(url), { connections: 1 });
  try {
    const {
      statusCode: status,
      headers,
      body,
    } = await pool.request({
      ...post,
      path,
      method: post ? 'POST' : 'GET',
      signal: AbortSignal.timeout(timeoutMs),
    });
    return { ok: status < 300, status, headers, body: await body.text() };
  } finally {
    await pool.destroy();
  }
}

/** Checks that the URL belongs to a LiteLLM proxy. This request is sent without the key. */
export async function checkLiveness({ url }: Proxy): Promise<Finding> {
  try {
    const response = await send(url, '/health/liveliness', LIVENESS_TIMEOUT_MS);
    const isAlive = response.body.includes("I'm alive");
    if (response.ok && isAlive) return ok('litellm', `the proxy at ${url} responds`);
    return report(notAProxy({ url, status: response.status }));
  } catch (error) {
    return report(proxyUnreachable({ url, cause: describeNetworkError(error) }));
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
  let response: Awaited<ReturnType<typeof send>>;
  try {
    response = await send(url, '/v1/chat/completions', CALL_TIMEOUT_MS, {
      headers: { 'content-type': 'application/json', ...(key === undefined ? {} : { authorization: `Bearer ${key}` }) },
      body: JSON.stringify({ model, messages, max_tokens: MAX_OUTPUT_TOKENS }),
    });
  } catch (error) {
    return { findings: [report(callFailed({ model, stage: 'network', cause: describeNetworkError(error) }))] };
  }
  const [selected, reason, task] = ['model', 'reason', 'task'].map((name) =>
    response.headers[`x-secagg-${name}`]?.toString(),
  );
  if (selected === undefined || reason === undefined)
    return { findings: [report(explainUnroutedCall(proxy, response.status, response.body))] };
  const loaded = ok('litellm_hook', `the hook handles calls to ${model}`);
  if (response.ok) return { findings: [loaded], choice: { model: selected, reason, isRanked: Boolean(task) } };
  return { findings: [loaded, report(callFailed({ model, stage: 'provider', selected, status: response.status }))] };
}

/** Explains a response that lacks the hook's headers. */
function explainUnroutedCall({ key, model }: Proxy, status: number, body: string): Condition {
  // A proxy without a database responds to every key except the master key with status 400.
  if (status === 401 || status === 403 || body.includes('no_db_connection'))
    return keyRejected({ model, hasKey: key !== undefined, status });
  if (status === 200) return hookMissing({ model, isModelKnown: true });
  if (/Invalid model name|no healthy deployments/i.test(body)) return hookMissing({ model, isModelKnown: false });
  return callFailed({ model, stage: 'proxy', status });
}

function describeNetworkError(error: unknown): string {
  if (error instanceof SecaggError) return error.message;
  const { name, code } = error as { name?: string; code?: string };
  return name === 'TimeoutError' ? 'timed out' : (code ?? 'the connection failed');
}
