/** Calls models through an OpenAI-compatible gateway. It never retries a paid call, and never follows a redirect. */
import { randomBytes } from 'node:crypto';
import { type CallFailure } from '@secagg/comparison/call';
import { type Answer, type ChatRequest, hasCallerLimit, limitOutput } from '@secagg/comparison/chat';
import { readAnswer, toBody } from '@secagg/comparison/endpoints/index';
import { toFields } from '@secagg/comparison/logged-call';
import { computeMaxCost, getRequestPrice, type Prices } from '@secagg/comparison/prices';
import { ConnectionPool } from '@secagg/coordinator-api/connection/connection-pool';
import { readBody } from '@secagg/coordinator-api/http/response-body';
import { parseServiceUrl, serviceUrl } from '@secagg/coordinator-api/http/service-url';
import { exitCodes, HostFault } from '@secagg/host/faults';
import { mayBeUnknownPath, splitGatewayUrl } from './api-paths';
import { lacksCachePrices, readModelGroups } from './price-list';
import { type GatewayResponse, getErrorText, readResponse } from './read-response';

export const KEY_VARIABLE = 'SECAGG_GATEWAY_KEY';

const LIMITS = {
  GET: { timeoutMs: 30_000, bytes: 16 * 1024 * 1024 },
  POST: { timeoutMs: 300_000, bytes: 2 * 1024 * 1024 },
};

/** Without `no-store`, a user could receive a test's answer from LiteLLM's cache. */
const LITELLM_FIELDS = {
  cache: { 'no-cache': true, 'no-store': true },
  disable_fallbacks: true,
  num_retries: 0,
};
const LITELLM_FIELD_NAME = /\b(cache|disable_fallbacks|num_retries|drop_params|metadata)\b/;
/** After these errors, the request has not been sent, and therefore costs nothing. */
const CONNECT_ERROR =
  /^(ECONNREFUSED|ENOTFOUND|ENOENT|EAI_AGAIN|E\w+UNREACH|UND_ERR_CONNECT_TIMEOUT|ERR_PROXY_TUNNEL)$|CERT|^UNABLE_TO_/;

export const gatewayUrl = serviceUrl.refine((url) => !/^https?:\/\/[^/]*@/i.test(url), {
  error: 'must not contain credentials, because the gateway key uses the same header',
});

/**
 * Removes the white space, quotes and `Bearer` prefix that are often pasted with a key.
 * @throws HostFault if the rest cannot be a key
 */
export function parseGatewayKey(text: string | undefined, source: string): string {
  const key = (text ?? '')
    .trim()
    .replace(/^(["'])(.*)\1$/, '$2')
    .replace(/^Bearer\s+/i, '');
  if (/^[\x21-\x7e]+$/.test(key)) return key;
  throw new HostFault(exitCodes.config, `${source} must contain a key for the gateway, without white space`);
}

export interface GatewayOptions {
  /** The gateway's root, or the base URL of its API. */
  readonly url: string;
  readonly key: string;
  /** These prices take precedence over the gateway's. */
  readonly prices?: Prices | undefined;
  /** Returns a fresh value by which the node recognises a call in the gateway's reports. */
  readonly createCallTag?: () => string;
  /** If true, calls do not wait for each other's connections, and a response never changes a later call. */
  readonly isolatesCalls?: boolean;
  /** If true, LiteLLM removes the parameters that a model does not support, instead of rejecting the request. */
  readonly dropsParameters?: boolean;
}

export class GatewayClient {
  prices: Prices;
  /** The URL without `/v1`. */
  readonly baseUrl: string;
  private readonly pool: ConnectionPool;
  /** The paths at which the API may be. Only one remains after the first answer. */
  private apiPaths: readonly string[];
  /** For each model, the factor by which its bills have exceeded the highest cost at its list price. */
  private readonly surcharges = new Map<string, number>();
  private sendsLitellmFields = true;

  constructor(private readonly options: GatewayOptions) {
    ({ baseUrl: this.baseUrl, apiPaths: this.apiPaths } = splitGatewayUrl(options.url));
    this.pool = new ConnectionPool(parseServiceUrl(this.baseUrl), { connections: options.isolatesCalls ? 1024 : 8 });
    this.prices = options.prices ?? new Map();
  }

  /** Updates the prices from LiteLLM. If that fails, it retains the known prices and returns the cause. */
  async refreshPrices(): Promise<string | undefined> {
    const response = await this.send('GET', '/model_group/info');
    if (typeof response === 'string') return `the gateway is unreachable (${response})`;
    if (response.status === 401) return 'the gateway rejected the key (status 401)';
    if (response.status !== 200) return `the gateway responded to GET /model_group/info with status ${response.status}`;
    const deployments = lacksCachePrices(response.body) ? await this.send('GET', '/model/info') : undefined;
    this.prices = new Map([
      ...readModelGroups(response.body, toFields(deployments).body),
      ...(this.options.prices ?? []),
    ]);
    return undefined;
  }

  /** Returns the amount to reserve before a call, which is Infinity if the model has no price. */
  getMaxCost(model: string, request: ChatRequest): number {
    const price = this.prices.get(model);
    return price ? computeMaxCost(price, this.fitOutput(model, request)) * (this.surcharges.get(model) ?? 1) : Infinity;
  }

  async complete(model: string, request: ChatRequest): Promise<Answer | CallFailure> {
    const price = this.prices.get(model);
    if (!price) return { problem: 'unpriced', model, usd: 0 };
    const maxUsd = this.getMaxCost(model, request);
    const surcharge = this.surcharges.get(model) ?? 1;
    const startMs = performance.now();
    const response = await this.post(model, this.fitOutput(model, request));
    const latencyMs = performance.now() - startMs;
    if (typeof response === 'string')
      return { problem: 'unreachable', model, usd: CONNECT_ERROR.test(response) ? 0 : maxUsd, cause: response };
    const result = readResponse(response, { model, request, price: getRequestPrice(price, request), maxUsd });
    if (result.usd > maxUsd && maxUsd > 0 && !this.options.isolatesCalls)
      this.surcharges.set(model, (2 * surcharge * result.usd) / maxUsd);
    return 'problem' in result ? result : { ...result, latencyMs };
  }

  /** Closes all connections. Calls in progress fail at their highest cost. */
  close(): Promise<void> {
    return this.pool.destroy();
  }

  private fitOutput(model: string, request: ChatRequest): ChatRequest {
    const limit = this.prices.get(model)?.maxOutputTokens;
    return limit === undefined || hasCallerLimit(request) ? request : limitOutput(request, limit);
  }

  /** Returns the response from the first path that exists, or else from the first path. */
  private async post(model: string, request: ChatRequest): Promise<GatewayResponse | string> {
    const misses: GatewayResponse[] = [];
    for (const apiPath of this.apiPaths) {
      const path = `${apiPath}/${request.native?.endpoint ?? 'chat/completions'}`;
      const response = await this.postTo(path, model, request);
      if (typeof response === 'string') return response;
      if (!mayBeUnknownPath(response, path)) {
        if (!this.options.isolatesCalls && response.status === 200 && readAnswer(request, response.body))
          this.apiPaths = [apiPath];
        return response;
      }
      misses.push(response);
    }
    return misses[0];
  }

  private async postTo(path: string, model: string, request: ChatRequest): Promise<GatewayResponse | string> {
    const body = { model, ...toBody(request) };
    const callTag = this.options.createCallTag?.() ?? createUnsignedTag();
    if (this.sendsLitellmFields) {
      const metadata = { spend_logs_metadata: { secagg_comparison: callTag } };
      // On the other endpoints, `metadata` belongs to the provider.
      const metadataField = request.native ? 'litellm_metadata' : 'metadata';
      const fields = { ...LITELLM_FIELDS, drop_params: this.options.dropsParameters, [metadataField]: metadata };
      const response = await this.send('POST', path, { ...body, ...fields }, callTag);
      if (typeof response === 'string' || !rejectsLitellmFields(response)) return response;
    }
    const response = await this.send('POST', path, body, callTag);
    if (typeof response !== 'string' && response.status === 200 && !this.options.isolatesCalls)
      this.sendsLitellmFields = false;
    return response;
  }

  /** Returns an error code if there is no complete response. */
  private async send(
    method: 'GET' | 'POST',
    path: string,
    body?: object,
    callTag?: string,
  ): Promise<GatewayResponse | string> {
    const signal = AbortSignal.timeout(LIMITS[method].timeoutMs);
    try {
      const response = await this.pool.request({
        path,
        method,
        headers: {
          authorization: `Bearer ${this.options.key}`,
          'content-type': 'application/json',
          'x-litellm-call-id': callTag,
        },
        body: body && JSON.stringify(body),
        signal,
      });
      const bytes = await readBody(response, LIMITS[method].bytes);
      return { status: response.statusCode, headers: response.headers, body: parseJson(bytes) };
    } catch (error) {
      const { code } = toFields(error);
      return signal.aborted ? 'timeout' : typeof code === 'string' ? code : 'network error';
    }
  }
}

/** Any node that reads the gateway's reports keeps a call with such a tag out of rounds. */
const createUnsignedTag = (): string => `secagg-${randomBytes(8).toString('hex')}-${'0'.repeat(24)}`;

/** Other gateways may reject fields that they do not know. */
const rejectsLitellmFields = (response: GatewayResponse): boolean =>
  (response.status === 400 || response.status === 422) &&
  !/litellm/i.test(Object.keys(response.headers).join() + getErrorText(response)) &&
  LITELLM_FIELD_NAME.test(getErrorText(response));

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}
