/**
 * Declares an HTTP operation: the schemas of its parameters and bodies, its responses, its OpenAPI description and its
 * handler.
 */
import { type LoginRole } from '@secagg/host/public-files';
import { type Message, type SecaggError, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import type * as z from 'zod';
import { CBOR_TYPE, type Content, JSON_TYPE, type ReplyContent } from './content';

/** Parameter schemas by name. Each parses the text in the request into the value that the handler receives. */
export type Parameters = Readonly<Record<string, z.ZodType>>;
export type ValuesOf<P extends Parameters> = { readonly [Name in keyof P]: z.output<P[Name]> };

export interface Call<Path = Readonly<Record<string, unknown>>, Query = Readonly<Record<string, unknown>>> {
  readonly params: Path;
  readonly query: Query;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The path and query as received. Absent for a call from within the process. */
  readonly target?: string;
  /** The body's media type, which is one of those that the operation declares. */
  readonly contentType: string;
  /** Aborts when the client disconnects or the service shuts down. Every wait should observe it. */
  readonly signal: AbortSignal;
  /** The client address used for rate limits (see `callerAddress`). */
  readonly address: string;
  /** Counts the request under the router id that it claims. Throws `overloaded` if the id exceeds its rate limit. */
  countRouter(id: string): void;
  /**
   * Reads the whole body. Throws `too_large` (without reading, if Content-Length is set), `unavailable` under overload,
   * or `too_slow`.
   */
  body(limit: number): Promise<Buffer>;
  /**
   * Reads the body in chunks, and waits if `limits.bodyBytes` has no space for them. Iterating throws the same errors as
   * `body`.
   * @param maxHeldBytes The most bytes of the body that the handler holds at a time.
   */
  stream(limit: number, maxHeldBytes: number): AsyncIterable<Buffer>;
  /**
   * Calls `listener` once the client has disconnected or the request has timed out, so that the handler can stop its
   * work. Absent for a call from within the process.
   */
  onAbandoned?(listener: () => void): void;
}

/** A body of known length that is produced as the client reads it. */
export interface Download {
  readonly length: number;
  /** The maximum number of bytes in memory at a time, which counts against `limits.replyBytes`. */
  readonly bufferBytes: number;
  /** Identifies a buffer that several downloads use. Its length counts once, instead of each one's `bufferBytes`. */
  readonly sharedBuffer?: { readonly length: number };
  /** If the iteration throws, the connection is closed, so the client sees an incomplete response. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface Reply {
  readonly status: number;
  readonly type?: string;
  readonly body?: Uint8Array | string;
  /**
   * An alternative to `body`: chunks that are sent until the client disconnects. Allowed only for a long-poll
   * operation, whose slot the stream continues to hold.
   */
  readonly stream?: AsyncIterable<string>;
  /** An alternative to `body` for a response that is too large to hold in memory. */
  readonly download?: Download;
  /** `cache-control` defaults to `no-store`. cache-control.ts explains which responses may override it. */
  readonly headers?: Readonly<Record<string, string>>;
}

type Method = 'get' | 'post' | 'put' | 'delete';

/** Who may call an operation of the coordinator (docs/design/protocol.md, "Signed reads"). */
export type Audience = 'anyone' | 'signers' | 'applicants' | 'members' | 'monitors' | 'logins';

export interface OperationOf<Path extends Parameters, Query extends Parameters> {
  /** Identifies the operation in crash points, logs and the OpenAPI document. */
  readonly id: string;
  /** Defaults to `get`. */
  readonly method?: Method;
  /** The path, with parameters written as `:name`. Each needs a schema in `params`. */
  readonly path: string;
  readonly summary: string;
  readonly params?: Path;
  readonly query?: Query;
  /** Accepts any query, because only the browser reads it. By default, an unknown parameter is rejected. */
  readonly ignoresQuery?: true;
  /** The request headers for the OpenAPI document. The handler validates them. */
  readonly headers?: Parameters;
  /** The accepted body types. */
  readonly request?: readonly Content[];
  readonly replies: Readonly<Record<number, ReplyContent>>;
  /** Declares a long poll. The value is the query parameter that identifies the client, or null if there is none. */
  readonly waits?: string | null;
  /** Admits the request even if the queue is full. For low-volume requests that rounds depend on. */
  readonly urgent?: boolean;
  /** Declares a high-volume operation, which is rejected before routing if the queue is full. */
  readonly bulk?: boolean;
  /** The minimum role that the caller must be logged in with. */
  readonly role?: LoginRole;
  /** The audience for the OpenAPI document. The service enforces it. */
  readonly audience?: Audience;
  /** Never requires a login, even on a private service. For probes and the login operations. */
  readonly withoutLogin?: boolean;
  /** Bypasses admission control. */
  readonly bypassesAdmission?: boolean;
  /** Skips catching up with other replicas. By default, an operation sees the latest state. */
  readonly mayBeStale?: true;
  /** Responds even if a commit is pending or has failed. For monitoring, which must work while the store does not. */
  readonly mayBeUncommitted?: true;
  /** Formats errors for a third-party protocol instead of as problems, given the request's media type. */
  readonly errorBody?: (
    error: SecaggError,
    requestType: string,
  ) => { readonly type: string; readonly body: Uint8Array | string };
  handle(call: Call<ValuesOf<Path>, ValuesOf<Query>>): Promise<Reply>;
}

export interface Operation extends OperationOf<Parameters, Parameters> {
  readonly method: Method;
}

/** Defines an operation, inferring the types of the handler's parameters from their schemas. */
export const defineOperation = <
  Path extends Parameters = Record<string, never>,
  Query extends Parameters = Record<string, never>,
>(
  operation: OperationOf<Path, Query>,
): Operation => ({ method: 'get', ...operation });

/**
 * Reads and decodes a message. Throws `too_large` as soon as the body exceeds `limit` (default: the message's limit).
 */
export const readMessage = async <T>(
  call: Pick<Call, 'body'>,
  message: Message<T>,
  limit = message.maxBytes,
): Promise<T> => message.decode(await call.body(limit));

/**
 * Reads a signed envelope without verifying it.
 * @param signed The message inside the envelope, which determines the size limit.
 */
export const readSigned = (call: Pick<Call, 'body'>, signed: { readonly maxBytes: number }): Promise<Signed> =>
  readMessage(call, signedMessage, signed.maxBytes + 128);

export const noContent: Reply = { status: 204 };

export const messageReply = <T>(message: Message<T>, value: T, status = 200): Reply =>
  bytesReply(message.encode(value), status);

/** Responds with a message that is already encoded as CBOR. */
export const bytesReply = (body: Uint8Array, status = 200): Reply => ({ status, type: CBOR_TYPE, body });

/** Streams a message that is already encoded as CBOR. */
export const downloadReply = (download: Download): Reply => ({ status: 200, type: CBOR_TYPE, download });

export const jsonReply = (value: unknown, status = 200): Reply => ({
  status,
  type: JSON_TYPE,
  body: JSON.stringify(value),
});
