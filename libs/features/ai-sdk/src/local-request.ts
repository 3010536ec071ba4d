/**
 * Bypasses the proxy for a node on this machine. With `NODE_USE_ENV_PROXY`, Node's `fetch` sends even loopback requests
 * through `HTTP_PROXY`, which would reveal the token and the prompts.
 */
import type { Agent, IncomingMessage } from 'node:http';

/** The same rule as in `@secagg/client`, on which this package does not depend. */
const LOCAL_HOST = /^(?:(?:.+\.)?localhost\.?|127(?:\.\d+){3}|0\.0\.0\.0|\[::1?\]|\[::ffff:7f[\da-f]{2}:[\da-f]+\])$/;
const PROXY_VARIABLES = ['HTTP_PROXY', 'http_proxy', 'HTTPS_PROXY', 'https_proxy'];
/** The idle timeout of Node's default agent. */
const KEEP_ALIVE_MS = 5000;

interface LocalRequest {
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly signal: AbortSignal;
}

const agents: Partial<Record<string, Agent>> = {};

/** Returns whether `fetch` might use a proxy for a local URL. It is always false without Node's built-in modules. */
export function mustBypassProxy(url: string): boolean {
  if (typeof globalThis.process?.getBuiltinModule !== 'function') return false;
  return LOCAL_HOST.test(new URL(url).hostname) && PROXY_VARIABLES.some((name) => process.env[name]);
}

/** Sends a request with a private agent, because the default agent also uses the proxy. It follows no redirect. */
export async function fetchDirectly(
  url: string,
  { method, headers, body, signal }: LocalRequest,
): Promise<Pick<Response, 'ok' | 'status' | 'json'>> {
  const name = url.startsWith('https:') ? 'node:https' : 'node:http';
  const http = process.getBuiltinModule(name);
  const agent = (agents[name] ??= new http.Agent({ keepAlive: true, timeout: KEEP_ALIVE_MS }));
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    http.request(url, { method, headers, signal, agent }, resolve).on('error', reject).end(body);
  });
  const status = response.statusCode ?? 0;
  const { json } = process.getBuiltinModule('node:stream/consumers');
  return { ok: status >= 200 && status < 300, status, json: () => json(response) };
}
