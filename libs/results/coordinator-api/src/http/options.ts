/** The options of the clients and of their calls, and the checks for unknown keys. */
import { checkAbortSignal, createTypeError } from '@secagg/schema/internal/bytes';
import { checkOptions, type OptionList } from '@secagg/schema/internal/options';
import { type Backoff } from './backoff';

export interface TransportOptions {
  /**
   * `http(s)://[user:password@]host[:port][/prefix]` or `unix:/path/to/socket`. Credentials are sent using Basic
   * authentication.
   */
  readonly url: string;
  /** Name of the service in error messages. */
  readonly name: string;
  /** Maximum number of open connections. Each pending long poll occupies one. Defaults to 8. */
  readonly connections?: number;
  /**
   * Timeout in milliseconds for requests that do not set their own. The default is 10,000, and restarts while a response
   * makes progress.
   */
  readonly timeoutMs?: number;
  /** Maximum attempts for an idempotent request, including the first. Defaults to 4. */
  readonly attempts?: number;
  readonly backoff?: Backoff;
  /** Bearer token, if the service requires one. */
  readonly token?: string | undefined;
  /**
   * Returns the `Secagg-Signature` header of a GET request for a path and query, with which a fleet's own parties
   * identify themselves to the coordinator. Other readers use `token`.
   */
  readonly signRead?: (target: string, atMs: number) => string;
  /**
   * PEM-encoded CA certificates to use instead of those of Node.js. A function is called before every request, and a
   * changed value applies to new connections.
   */
  readonly ca?: string | (() => string);
  /** Supplies HTTPS_PROXY, HTTP_PROXY and NO_PROXY. Defaults to `process.env`. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /**
   * Called with the `Date` header of each response, which has a resolution of one second. The header may have been set
   * by a proxy in front of the service.
   */
  readonly onDate?: (serviceMs: number) => void;
  /**
   * Called after each full TLS handshake with the service's verified certificate and its issuers, in the DER format,
   * and with the value of `ca` that the connection uses.
   */
  readonly onCertificates?: (chain: readonly Uint8Array[], ca: string | undefined) => void;
}

/** Per-call options to cancel a request or override the client's limits. */
export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Limits a whole attempt. Unlike the default timeouts, it does not restart with every 16 KiB of the response. */
  readonly timeoutMs?: number;
  /**
   * Idle timeout before and during the response. For large responses, set it below `timeoutMs`, which covers the whole
   * request, to retry a stalled transfer sooner. Defaults to `timeoutMs`.
   */
  readonly silenceMs?: number;
  /**
   * Time in milliseconds until the response is needed. If no response has begun after a fraction of this time, the
   * client sends a copy on a new connection and uses the first response. A large upload may exceed `timeoutMs` until
   * this time. A retry waits for at most a quarter of it, even if Retry-After is longer. Ignored for requests that are
   * not idempotent. Do not set it for long polls.
   */
  readonly dueInMs?: number;
  /**
   * Maximum attempts, including the first. Pass 1 if you have your own retry loop. Ignored for requests that are not
   * idempotent.
   */
  readonly attempts?: number;
  /** Maximum response size in bytes, if it should be lower than the limit for the message type. */
  readonly maxBytes?: number;
}

const TRANSPORT_OPTIONS: OptionList<TransportOptions> = {
  url: 'plain',
  name: 'plain',
  connections: 'plain',
  timeoutMs: 'plain',
  attempts: 'plain',
  backoff: { firstMs: 'plain', mostMs: 'plain' },
  token: 'plain',
  signRead: 'plain',
  ca: 'plain',
  environment: 'plain',
  onDate: 'plain',
  onCertificates: 'plain',
};

export const CALL_OPTIONS: OptionList<CallOptions> = {
  signal: 'plain',
  timeoutMs: 'plain',
  silenceMs: 'plain',
  dueInMs: 'plain',
  attempts: 'plain',
  maxBytes: 'plain',
};

/** Returns only the call options. Unlike a rest pattern, it includes inherited ones, such as an AbortController's signal. */
export const pickCallOptions = (options: CallOptions): CallOptions =>
  Object.fromEntries(Object.keys(CALL_OPTIONS).map((name) => [name, options[name as keyof CallOptions]]));

/** @throws SecaggError `invalid` if the URL is missing */
export function checkTransportOptions(options: TransportOptions): void {
  if (typeof options.url !== 'string')
    throw createTypeError('url', "a string, as in { url: 'http://HOST:PORT' }", options.url);
  checkOptions(`the ${options.name} client`, options, TRANSPORT_OPTIONS);
}

/**
 * Checks the options or the query of a call. All calls have one name in messages, so that a key that a method passes on
 * to the transport causes only one warning.
 * @throws SecaggError `invalid` if the options are missing, or if a sensitive option is misspelt
 */
export function checkCall<T>(options: T, list: OptionList<NoInfer<T>>): void {
  checkOptions('a client call', options, list);
  checkAbortSignal('signal', (options as CallOptions).signal);
}
