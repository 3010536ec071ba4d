import { type FreshnessProof, type Message, SecaggError, type Signed } from '@secagg/schema';
import { checkObject } from '@secagg/schema/internal/bytes';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import type * as z from 'zod';
import { CALL_OPTIONS, checkCall } from './options';
import { type CallOptions, type Reply, type Request, Transport, type TransportOptions } from './transport';

export const MAX_JSON_BYTES = 64 * 1024 * 1024;
export const cbor = { 'content-type': 'application/cbor' };
export const json = { 'content-type': 'application/json' };

/** Base class of all service clients. Bodies are encoded as deterministic CBOR or JSON. */
export abstract class ServiceClient {
  protected readonly transport: Transport;

  constructor(options: TransportOptions) {
    this.transport = new Transport(options);
  }

  close(): Promise<void> {
    return this.transport.close();
  }

  /**
   * Checks that the service is ready.
   * @throws SecaggError `unavailable` if it is not.
   */
  async ready(call?: CallOptions): Promise<void> {
    await this.getBytes('/readyz', 64 * 1024, call);
  }

  protected async getBytes(
    path: string,
    maxBytes: number,
    call?: CallOptions,
    query: Request['query'] = {},
  ): Promise<Uint8Array> {
    return (await this.transport.send({ method: 'GET', path, query, maxBytes, idempotent: true }, call)).body;
  }

  protected async getMessage<T>(
    message: Message<T>,
    path: string,
    call?: CallOptions,
    query?: Request['query'],
  ): Promise<T> {
    return message.decode(await this.getBytes(path, message.maxBytes, call, query));
  }

  protected async getJson<S extends z.ZodType>(
    schema: S,
    path: string,
    call?: CallOptions,
    query?: Request['query'],
  ): Promise<z.output<S>> {
    return parseJson(schema, await this.getBytes(path, MAX_JSON_BYTES, call, query));
  }

  /** Sends a long poll. Returns undefined if the poll times out (status 204). */
  protected async poll<T>(
    message: Message<T>,
    path: string,
    { waitMs, ...query }: Request['query'] & { readonly waitMs: number },
    call: CallOptions = {},
    headers: Request['headers'] = {},
  ): Promise<{ value: T; bytes: Uint8Array } | undefined> {
    checkCall(call, CALL_OPTIONS);
    const timeoutMs = call.timeoutMs === undefined ? undefined : waitMs + call.timeoutMs;
    const { status, body } = await this.transport.send(
      {
        method: 'GET',
        path,
        query: { ...query, wait_ms: waitMs },
        headers,
        maxBytes: message.maxBytes,
        idempotent: true,
        defaultTimeoutMs: waitMs + 10_000,
      },
      { attempts: 1, ...call, timeoutMs },
    );
    return status === 204 ? undefined : { value: message.decode(body), bytes: body };
  }

  /** Posts an encoded message. The request may be retried, so it must be idempotent. */
  protected post(path: string, body: Uint8Array, maxBytes: number, call?: CallOptions): Promise<Reply> {
    return this.transport.send({ method: 'POST', path, body, headers: cbor, maxBytes, idempotent: true }, call);
  }
}

export interface FleetDocuments {
  readonly policy: Signed;
  readonly roster: Signed;
}

/**
 * Base class of clients for services that belong to a fleet. These services accept fleet documents from any caller,
 * because the documents are signed.
 */
export abstract class PartyClient extends ServiceClient {
  /**
   * Uploads a policy and a roster.
   * @throws SecaggError `policy` if they are not newer than the service's copies, or `bad_signature` if the authority
   * did not sign them.
   */
  async putFleet(documents: FleetDocuments, call?: CallOptions): Promise<void> {
    checkObject('documents', documents);
    const { policy, roster } = documents;
    await this.put('/v1/fleet', fleetDocumentsMessage, { policy, roster }, call);
  }

  /**
   * Uploads a freshness statement.
   * @throws SecaggError `policy` if it is older than the service's copy, `expired` if it has expired, or
   * `bad_signature` if its signature is invalid.
   */
  putFreshness(proof: FreshnessProof, call?: CallOptions): Promise<void> {
    return this.put('/v1/freshness', freshnessProofMessage, proof, call);
  }

  private async put<T>(path: string, message: Message<T>, value: T, call?: CallOptions): Promise<void> {
    const request = { method: 'PUT', path, headers: cbor, maxBytes: message.maxBytes, idempotent: true } as const;
    await this.transport.send({ ...request, body: message.encode(value) }, call);
  }
}

/**
 * Parses a JSON response body and validates it against `schema`.
 * @throws SecaggError `malformed` if the body is not valid JSON or does not match the schema.
 */
export function parseJson<S extends z.ZodType>(schema: S, body: Uint8Array): z.output<S> {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(body).toString('utf8'));
  } catch {
    throw new SecaggError('malformed', 'the response is not valid JSON');
  }
  const result = schema.safeParse(value);
  if (!result.success)
    throw new SecaggError(
      'malformed',
      `the response does not match the schema at "${result.error.issues[0]?.path.map(String).join('.') ?? ''}"`,
    );
  return result.data;
}

/** Resolves to undefined if `promise` rejects with one of the given error codes. */
export async function ifFound<T>(promise: Promise<T>, codes = ['not_found']): Promise<T | undefined> {
  try {
    return await promise;
  } catch (error) {
    if (error instanceof SecaggError && codes.includes(error.code)) return undefined;
    throw error;
  }
}
