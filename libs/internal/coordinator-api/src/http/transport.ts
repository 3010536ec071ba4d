/**
 * The HTTP transport, which pools connections to one service, limits response sizes, applies a timeout to
 * every request and converts error responses to coded errors.
 */
import { SecaggError } from '@secagg/schema';
import { LAYOUT_V2_ROUND_VERSION } from '@secagg/schema/internal';
import { type Dispatcher, Pool, ProxyAgent } from 'undici';
import { version } from '../../package.json';
import { backoffDelay, defaultBackoff, MAX_TIMER_MS, pause, parseRetryAfter, waitAfter } from './backoff';
import { problemToError, PROXY_CREDENTIALS_ADVICE } from './error-response';
import { planTimeouts, sendHedged, type Timeouts } from './hedging';
import { CALL_OPTIONS, type CallOptions, checkCall, checkTransportOptions, type TransportOptions } from './options';
import { type Environment, findProxy } from './proxy';
import { ReadSigner } from './read-signer';
import { readBody } from './response-body';
import { parseServiceUrl, type ServiceUrl } from './service-url';

export type { CallOptions, TransportOptions };

export interface Request {
  readonly method: 'GET' | 'POST' | 'PUT';
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number | undefined>>;
  readonly body?: Uint8Array | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Maximum response size in bytes. */
  readonly maxBytes: number;
  /** Whether the request is safe to retry. */
  readonly idempotent: boolean;
  /** Replaces the client's timeout unless the call sets its own. It restarts while the response makes progress. */
  readonly defaultTimeoutMs?: number;
}

export interface Reply {
  /** HTTP status. If the caller's copy is current, the status is 304 and the body is empty. */
  readonly status: number;
  readonly body: Uint8Array;
  readonly etag?: string;
}

/**
 * Connections are replaced after this time even if they are busy, because the host name may now resolve to a different
 * address or to more replicas.
 */
const MAX_CONNECTION_AGE_MS = 60_000;
/**
 * If the wall clock gains this much on the monotonic clock, which stops during system sleep, assume the machine slept.
 */
const SLEEP_THRESHOLD_MS = 10_000;
const SLEEP_CHECK_MS = 2_000;

/** Whether to retry: the service was unreachable or reported a temporary failure. */
const isTransient = (error: unknown): boolean =>
  error instanceof SecaggError && ['unavailable', 'overloaded', 'too_slow'].includes(error.code);

export class Transport {
  private dispatcher: Dispatcher;
  private connectedMs = performance.now();
  /** The CA certificates used by the current connections. */
  private trusted: string | undefined;
  /** Replaced dispatchers that still have requests in progress. */
  private readonly replaced = new Set<Dispatcher>();
  private isClosed = false;
  private readonly service: ServiceUrl;
  private readonly authorization: string | undefined;
  private readonly signer: ReadSigner | undefined;

  /** @throws SecaggError `invalid` if the URL is invalid, or if it contains credentials and a token is also given. */
  constructor(private readonly options: TransportOptions) {
    checkTransportOptions(options);
    const { url, token } = options;
    this.service = parseServiceUrl(url);
    const { authorization } = this.service;
    if (token !== undefined && authorization !== undefined)
      throw new SecaggError('invalid', 'cannot use both URL credentials and a token: they share one header');
    this.authorization = token === undefined ? authorization : `Bearer ${token}`;
    this.signer = options.signRead && new ReadSigner(options.signRead);
    this.dispatcher = this.connect();
  }

  /**
   * Sends a request and returns the successful response. If `signal` is aborted, rejects with its reason.
   *
   * @throws SecaggError with the service's code if the service responds with an error.
   * @throws SecaggError `unavailable` with `details.unreachable` if no complete response arrives in time.
   * `details.network` contains the network error code, if there is one.
   * @throws SecaggError `too_large` if the response exceeds `maxBytes`.
   */
  async send(request: Request, call: CallOptions = {}): Promise<Reply> {
    checkCall(call, CALL_OPTIONS);
    const attempts = request.idempotent ? (call.attempts ?? this.options.attempts ?? 4) : 1;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.sendSigned(request, call);
      } catch (error) {
        if (attempt >= attempts || !isTransient(error)) throw error;
        await this.waitToRetry(
          // eslint-disable-next-line no-restricted-properties -- jitter
          waitAfter(error, backoffDelay(this.options.backoff ?? defaultBackoff, attempt, Math.random()), Math.random()),
          call.signal,
        );
      }
    }
  }

  /** @throws the reason of `signal` if it aborts, or SecaggError `unavailable` if the transport is closed. */
  async waitToRetry(ms: number, signal?: AbortSignal): Promise<void> {
    this.assertOpen();
    await pause(ms, signal);
  }

  /** Closes all connections. Requests in progress and later requests fail, and are not retried. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([this.dispatcher, ...this.replaced].map((pool) => pool.destroy()));
  }

  private assertOpen(): void {
    if (!this.isClosed) return;
    throw new SecaggError('unavailable', `the ${this.options.name} client has been closed`, { unreachable: true });
  }

  private connect(): Dispatcher {
    const { connections = 8 } = this.options;
    this.trusted = this.readAuthorities();
    return createDispatcher(this.service, { connections, ca: this.trusted }, this.options.environment);
  }

  private readAuthorities(): string | undefined {
    const { ca } = this.options;
    return typeof ca === 'function' ? ca() : ca;
  }

  /**
   * Replaces the connection pool if it is too old or the CA certificates have changed. undici's `clientTtl` is
   * unsuitable, because queued requests are never sent once all connections have expired.
   */
  private replaceStalePool(): void {
    const isOld = performance.now() - this.connectedMs >= MAX_CONNECTION_AGE_MS;
    if (!isOld && this.readAuthorities() === this.trusted) return;
    const old = this.dispatcher;
    this.dispatcher = this.connect();
    this.connectedMs = performance.now();
    this.replaced.add(old);
    const forget = () => this.replaced.delete(old);
    old.close().then(forget, forget);
  }

  /** Makes later requests use new connections. If a firewall silently dropped one, it has probably dropped others. */
  private expirePool(): void {
    this.connectedMs = -Infinity;
  }

  private sendSigned(request: Request, call: CallOptions): Promise<Reply> {
    if (!this.signer || request.method !== 'GET') return this.sendOnce(request, call);
    return this.signer.send(request.path + formatQuery(request.query), (signature) =>
      this.sendOnce({ ...request, headers: { ...request.headers, ...signature } }, call),
    );
  }

  private async sendOnce(request: Request, call: CallOptions): Promise<Reply> {
    call.signal?.throwIfAborted();
    this.assertOpen();
    const fixedMs = call.timeoutMs ?? (request.defaultTimeoutMs === undefined ? this.options.timeoutMs : undefined);
    const timeoutMs = fixedMs ?? request.defaultTimeoutMs ?? 10_000;
    const dueInMs = request.idempotent ? call.dueInMs : undefined;
    const timeouts = planTimeouts({ timeoutMs, silenceMs: call.silenceMs, dueInMs }, getBodyBytes(request));
    const limitMs = timeouts.totalMs;
    const limit = new AbortController();
    const cancel = () => limit.abort();
    const timer = setTimeout(
      () => limit.abort(new Error(`no response within ${limitMs} ms`)),
      Math.min(limitMs, MAX_TIMER_MS),
    );
    // Connections are dead after a system sleep, so abort the request instead of waiting for its full timeout.
    const aheadMs = Date.now() - performance.now();
    const sleepCheck = setInterval(() => {
      if (Date.now() - performance.now() - aheadMs < SLEEP_THRESHOLD_MS) return;
      limit.abort(new Error('request interrupted by system sleep'));
    }, SLEEP_CHECK_MS);
    call.signal?.addEventListener('abort', cancel, { once: true });
    try {
      const maxBytes = Math.min(request.maxBytes, call.maxBytes ?? Infinity);
      const onProgress = fixedMs === undefined ? () => void timer.refresh() : undefined;
      return await this.exchange({ ...request, maxBytes }, timeouts, limit.signal, onProgress);
    } catch (error) {
      call.signal?.throwIfAborted();
      if (error instanceof SecaggError) throw error;
      const cause: unknown = limit.signal.aborted ? limit.signal.reason : error;
      const network = getNetworkCode(cause);
      if (limit.signal.aborted || SILENCE.test(network.network ?? '')) this.expirePool();
      const description = cause instanceof Error ? cause.message : 'unknown error';
      const advice = suggestNetworkFix(description, network.network);
      throw new SecaggError('unavailable', `cannot reach the ${this.options.name}: ${description}${advice}`, {
        unreachable: true,
        ...network,
      });
    } finally {
      clearTimeout(timer);
      clearInterval(sleepCheck);
      call.signal?.removeEventListener('abort', cancel);
    }
  }

  private dispatch(request: Request, timeouts: Timeouts, signal: AbortSignal): Promise<Dispatcher.ResponseData> {
    const { method, path, query, body, headers } = request;
    const { origin, prefix } = this.service;
    const { authorization } = this;
    this.replaceStalePool();
    return this.dispatcher.request({
      origin,
      method,
      path: prefix + path + formatQuery(query),
      headers: {
        // Earlier coordinators reject unknown query parameters, so this header reports the highest round version.
        'user-agent': `secagg/${version} secagg-round/${LAYOUT_V2_ROUND_VERSION}`,
        ...headers,
        authorization,
      },
      body,
      headersTimeout: timeouts.headersMs,
      bodyTimeout: timeouts.bodyMs,
      signal,
    });
  }

  private async exchange(
    request: Request,
    timeouts: Timeouts,
    signal: AbortSignal,
    onProgress?: () => void,
  ): Promise<Reply> {
    const send = (cancelled: AbortSignal, isCopy = false) => {
      if (isCopy) this.expirePool();
      return this.dispatch(request, timeouts, cancelled);
    };
    const response = await (timeouts.hedgeMs === undefined ? send(signal) : sendHedged(send, timeouts.hedgeMs, signal));
    const dateMs = Date.parse(String(response.headers.date));
    if (Number.isFinite(dateMs)) this.options.onDate?.(dateMs);
    const type = String(response.headers['content-type'] ?? '');
    // HTML comes from a proxy, not from the service. For example, a maintenance page may have status 200.
    const ok =
      ((response.statusCode >= 200 && response.statusCode < 300) || response.statusCode === 304) &&
      !type.startsWith('text/html');
    if (!ok) {
      // The service's error responses are small, so a larger body must be a proxy's error page.
      const problem = await readBody(response, 64 * 1024).catch((error: unknown) => {
        if (error instanceof SecaggError) return new Uint8Array();
        throw error;
      });
      throw problemToError(
        response.statusCode,
        type,
        problem,
        getBodyBytes(request),
        parseRetryAfter(response.headers['retry-after'], Date.now()),
      );
    }
    const bytes = await readBody(response, request.maxBytes, onProgress);
    const { etag } = response.headers;
    return { status: response.statusCode, body: bytes, ...(typeof etag === 'string' ? { etag } : {}) };
  }
}

const getBodyBytes = ({ body = '' }: Request): number => Buffer.byteLength(body);

const SILENCE = /^UND_ERR_(HEADERS|BODY)_TIMEOUT$/;
/** OpenSSL error codes for a certificate that does not chain to a trusted CA. */
const UNKNOWN_AUTHORITY = /^(SELF_SIGNED_CERT_IN_CHAIN|DEPTH_ZERO_SELF_SIGNED_CERT|UNABLE_TO_(GET|VERIFY)_.*)$/;

function suggestNetworkFix(description: string, code = ''): string {
  if (UNKNOWN_AUTHORITY.test(code)) return ' (to trust a private CA, set NODE_EXTRA_CA_CERTS to its certificate file)';
  // undici reports a proxy's demand for credentials only in the text of an error.
  return description.includes('(407)') ? ` (${PROXY_CREDENTIALS_ADVICE})` : '';
}

/** Extracts the system, TLS or HTTP parser error code, such as ECONNREFUSED or CERT_HAS_EXPIRED. */
function getNetworkCode(error: unknown): { network?: string } {
  const { code } = (error ?? {}) as { code?: unknown };
  return typeof code === 'string' ? { network: code } : {};
}

function formatQuery(query: Request['query']): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(query ?? {})) if (value !== undefined) params.set(name, String(value));
  return params.size === 0 ? '' : `?${params.toString()}`;
}

/**
 * Creates a connection pool for one service. It connects directly, over a Unix socket, or through the proxy set in the
 * environment.
 * @param ca PEM-encoded CA certificates to use instead of the system's.
 * @param environment Supplies HTTPS_PROXY, HTTP_PROXY and NO_PROXY, in upper or lower case.
 * @throws SecaggError `invalid` if the proxy variable that applies to this service is invalid.
 */
export function createDispatcher(
  { origin, socketPath }: ServiceUrl,
  { connections, ca }: { readonly connections: number; readonly ca?: string },
  environment: Environment = process.env,
): Dispatcher {
  const tls = ca === undefined ? {} : { ca };
  // Close idle connections before the service or a proxy does, to avoid reusing a connection that is being closed.
  const common = { connections, pipelining: 1, keepAliveMaxTimeout: 50_000 };
  const connect = { timeout: 5000, ...tls, socketPath };
  const proxy = socketPath === undefined ? findProxy(origin, environment) : undefined;
  if (proxy === undefined) return new Pool(origin, { ...common, connect });
  // Only tunnel TLS traffic, because proxies commonly reject CONNECT requests to other ports.
  return new ProxyAgent({ ...common, ...proxy, connect, requestTls: tls, proxyTunnel: false });
}
