/** Sends a node's messages to a coordinator's URL. Errors never quote the URL, because it may contain a secret. */
import { SecaggError } from '@secagg/schema';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { MAX_JSON_LENGTH, parseJson } from './json';
import { sleep, systemFetch } from './system';
import { responseSchema } from './transport-messages';

/** No body parser of Express selects this type by default, so their limit of 100 KB does not apply. */
const MESSAGE_TYPE = 'application/vnd.secagg+json';
/** How long to wait for the headers of a response. `fetch` has its own limit for a body that stops arriving. */
const RESPONSE_TIMEOUT_MS = 30_000;
/** The URL parser has already normalised every spelling of an address. */
const LOOPBACK_HOST = /^(localhost\.?|127(\.\d+){3}|\[::1\])$/;

/** A failure that sending the message again cannot fix. */
export class PermanentError extends SecaggError {}

export type Sender = (message: string, abortSignal?: AbortSignal) => Promise<string>;

/** @throws SecaggError `invalid` unless the URL uses HTTPS, or HTTP on this machine. */
export function createHttpSender(url: string | URL): Sender {
  const target = parseUrl(url);
  return async (message, abortSignal) => {
    const response = await post(target, message, abortSignal);
    const { status } = response;
    const text = await response.text();
    if (status >= 300 && status < 400)
      throw new PermanentError(
        'unavailable',
        `the coordinator's URL redirects (HTTP ${status}), and a node never forwards its signature; use the final URL`,
      );
    if (status === 413)
      throw new PermanentError(
        'too_large',
        `the server rejected a message of ${message.length} bytes (HTTP 413); raise the limit of every proxy and ` +
          `body parser in front of the coordinator to ${MAX_JSON_LENGTH / 2 ** 20} MiB`,
      );
    // The listener's own rejections are messages too.
    if (response.ok || unlessRefused(() => parseJson(responseSchema, text, 'response'))) return text;
    throw new Error(`got HTTP ${status}; check that the URL leads to the coordinator's listener`);
  };
}

async function post(url: URL, body: string, abortSignal: AbortSignal | undefined): Promise<Response> {
  const timeout = new AbortController();
  const finished = new AbortController();
  void sleep(RESPONSE_TIMEOUT_MS, finished.signal).then(() => finished.signal.aborted || timeout.abort());
  const signal = AbortSignal.any(abortSignal ? [abortSignal, timeout.signal] : [timeout.signal]);
  const headers = { 'content-type': MESSAGE_TYPE };
  try {
    return await systemFetch(url, { method: 'POST', headers, body, redirect: 'manual', signal });
  } catch (error) {
    const { code = 'network error' } = ((error as Error | undefined)?.cause ?? {}) as { code?: string };
    throw new Error(`the request failed (${timeout.signal.aborted ? 'timeout' : code})`, { cause: error });
  } finally {
    finished.abort();
  }
}

function parseUrl(url: string | URL): URL {
  const invalid = (problem: string): SecaggError =>
    new SecaggError('invalid', `invalid url: ${problem}`, { path: 'url' });
  const parsed = URL.parse(String(url));
  if (parsed?.protocol !== 'https:' && parsed?.protocol !== 'http:') throw invalid('expected an https:// URL');
  if (parsed.username || parsed.password)
    throw invalid('it contains credentials; if a proxy needs them, pass your own `send` function instead');
  if (parsed.protocol === 'http:' && !LOOPBACK_HOST.test(parsed.hostname))
    throw invalid(
      'http:// would show the results to the network; use https://, or your own `send` function on a private network',
    );
  return parsed;
}
