/** Sends requests to the node. It uses `fetch`, so that the package also runs outside Node.js. */
import { fetchDirectly, mustBypassProxy } from './local-request';
import { type NodeHandle, type RoutedModelOptions } from './options';

/** The method of an embedded node that corresponds to each route. */
const HANDLE_METHODS = { '/v1/rank': 'rank', '/v1/ingest/litellm': 'reportLitellm', '/v1/scores': 'score' } as const;
export type Path = keyof typeof HANDLE_METHODS;

const STATUS_ADVICE: Readonly<Record<number, string>> = {
  401: "set the option token to the contents of the node's tokenFile",
  403: "add the host of the option node to the node's allowedHosts",
  404: 'set the option node to the address of a router-node',
};
const REDIRECT_ADVICE = "set the option node to the node's final address, because redirects are not followed";

const findAdvice = (status: number): string | undefined =>
  status >= 300 && status < 400 ? REDIRECT_ADVICE : STATUS_ADVICE[status];

/** The node responded with an error status. */
export class NodeError extends Error {
  constructor(
    readonly status: number,
    readonly detail: string,
  ) {
    super(`status ${status}: ${findAdvice(status) ?? detail.slice(0, 300)}`);
  }

  /** True if repeating the same request cannot succeed. */
  get isInvalidRequest(): boolean {
    return [400, 413, 422].includes(this.status);
  }
}

/** The node did not respond in time. */
export class NodeTimeoutError extends Error {}

export class NodeConnection {
  private readonly node: string | NodeHandle;
  private readonly headers: Record<string, string> = { 'content-type': 'application/json' };
  private readonly onWarning: (message: string) => void;

  constructor({ node, token, onWarning }: RoutedModelOptions) {
    this.node = typeof node === 'object' && node !== null && 'rank' in node ? node : parseUrl(node);
    if (token) this.headers.authorization = `Bearer ${token.trim()}`;
    this.onWarning = onWarning ?? ((message) => console.warn(`@secagg/ai-sdk: ${message}`));
  }

  /** Never throws, because a problem with the node must not fail a call. */
  warn(problem: string, cause?: unknown): void {
    const explanation = (cause as Error | undefined)?.message;
    try {
      this.onWarning(explanation ? `${problem} (${explanation})` : problem);
    } catch {
      // There is nowhere else to report the handler's own error.
    }
  }

  /** @throws NodeError if the node rejects the request */
  post(path: Path, body: string, timeoutMs: number): Promise<unknown> {
    const { node } = this;
    return withTimeout(timeoutMs, (signal) =>
      typeof node === 'string' ? this.fetchJson(`${node}${path}`, body, signal) : callHandle(node, path, body),
    );
  }

  /** Sends nothing to an embedded node, whose operator sees the application's own warnings. */
  async postWarnings(body: string, timeoutMs: number): Promise<void> {
    const { node } = this;
    if (typeof node === 'string')
      await withTimeout(timeoutMs, (signal) => this.fetchJson(`${node}/v1/warnings`, body, signal));
  }

  private async fetchJson(url: string, body: string, signal: AbortSignal): Promise<unknown> {
    const send = mustBypassProxy(url) ? fetchDirectly : fetch;
    // After a redirect, another server would receive the prompts, and its response would acknowledge the reports.
    const request = { method: 'POST', headers: this.headers, body, signal, redirect: 'manual' } as const;
    const response = await send(url, request).catch(() => {
      throw new Error(`cannot connect to ${url}`);
    });
    const answer = (await response.json().catch(() => undefined)) as { detail?: unknown } | undefined;
    if (response.ok && (answer || response.status === 204)) return answer;
    throw new NodeError(response.status, typeof answer?.detail === 'string' ? answer.detail : 'unexpected response');
  }
}

function parseUrl(node: unknown): string {
  const url = node instanceof URL ? node.href : typeof node === 'string' ? node.trim() : '';
  if (!/^https?:\/\/[^@/]+(\/[^?#]*)?$/.test(url) || !URL.canParse(url))
    throw new TypeError(
      'invalid option node: expected an embedded node, or a URL without credentials such as http://127.0.0.1:8500',
    );
  return url.replace(/\/+$/, '');
}

function callHandle(handle: NodeHandle, path: Path, body: string): Promise<unknown> {
  return handle[HANDLE_METHODS[path]](JSON.parse(body) as never).catch((error: Error & { code?: string }) => {
    throw ['invalid', 'malformed', 'too_large'].includes(error.code ?? '') ? new NodeError(422, error.message) : error;
  });
}

async function withTimeout<T>(timeoutMs: number, run: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const expired = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      reject(new NodeTimeoutError(`no response within ${timeoutMs} ms`));
      controller.abort();
    }, timeoutMs);
  });
  try {
    return await Promise.race([run(controller.signal), expired]);
  } finally {
    clearTimeout(timer);
  }
}
