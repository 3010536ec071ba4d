/**
 * Serves operations with an Express router. Responses are sent once the state is durable, and errors become problems.
 */
import { type RequestListener } from 'node:http';
import { failpoint } from '@secagg/host/failpoint';
import { SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { type NextFunction, type Request, type Response, Router } from 'express';
import { type Access, hasShortBody, rejectForeign, requireLogin } from './access';
import { type Admission, type WorkQueue } from './admission';
import { Holding } from './body-buffer';
import { callerAddress } from './caller-address';
import { type Limits } from './limits';
import { type Call, type Operation, type Reply } from './operation';
import { MAX_WAIT_MS, parseParameters, parseQuery, extractQuery } from './parameters';
import { closeWithConnection } from './pipelining';
import { asSecaggError, problemReply } from './problem';
import { acceptedType, bodyStream, discardRest, readBody } from './request-body';
import { sendReply } from './send-reply';
import { streamBody } from './streamed-body';

export interface ServeOptions {
  /** Names the server in the response to an unknown path, such as `this Secagg coordinator`. */
  readonly name?: string;
  /** Brings the service's state up to date. */
  fresh?(): Promise<void>;
  /**
   * Called before the handler runs. The returned function is awaited before responding, and an error from it replaces
   * the response. Long polls do this themselves, for the state that they finally read.
   */
  reading?(): () => Promise<void>;
  /**
   * Called for every error that becomes a problem, with the original error as `cause`. `counts` is false for a read
   * that found nothing. `headers` is undefined for a call from within the process.
   */
  onProblem(
    problem: SecaggError,
    cause: unknown,
    operation: string,
    counts: boolean,
    headers?: Request['headers'],
  ): void;
  /** Called with the status and duration of every response, except long polls. */
  onAnswered?(operation: string, status: number, seconds: number): void;
  /** The clock for the `Date` header of responses. Defaults to the system's clock. */
  readonly now?: () => number;
  /** Aborts all long polls at shutdown. */
  readonly closing: AbortSignal;
  readonly access: Access;
  readonly limits: Pick<Limits, 'trustedProxies' | 'bodyGraceMs' | 'bodyBytesPerSecond' | 'requestTimeoutMs'>;
}

/** The state shared by all requests to one server. */
interface Shared extends ServeOptions {
  readonly admission: Admission;
  readonly queue: WorkQueue;
}

export function createListener(operations: readonly Operation[], shared: Shared): RequestListener {
  const router = Router({ caseSensitive: true, strict: true });
  router.use((request, _response, next) => {
    rejectForeign(request, shared.access);
    next();
  });
  for (const [path, methods] of byPath(operations)) {
    // Avoid `router.all`, which compiles the path once for every HTTP method.
    router.route(path).all((request, response) => {
      // Treat HEAD as GET, as Express does.
      const operation = methods.get(request.method === 'HEAD' ? 'GET' : request.method);
      return operation
        ? serve(operation, shared, request, response)
        : sendReply(response, otherMethod(shared, request, [...methods.keys()]), shared);
    });
  }
  router.use((request, response) => {
    const nothing = new SecaggError(
      'not_found',
      `${shared.name ?? 'this service'} has no resource at this path; check the path and the port`,
    );
    return sendReply(response, rejectRequest(shared, nothing, { method: request.method.toLowerCase() }), shared);
  });
  // Four parameters make this the handler for Express's own errors, such as an undecodable path.
  router.use((error: unknown, _request: Request, response: Response, _next: NextFunction) => {
    const undecodable = error instanceof URIError ? new SecaggError('malformed', 'the path cannot be decoded') : error;
    return sendReply(response, rejectRequest(shared, undecodable), shared);
  });
  // Use a bare router, because an Express application changes each request's prototype, which retains 11 KB per request
  // until a full garbage collection.
  return (request, response) => {
    closeWithConnection(response);
    router(request as Request, response as Response, (failure: unknown) => {
      if (failure) response.destroy();
      // The router skips all handlers for a URL without a path, such as x://y.
      else void sendReply(response as Response, rejectRequest(shared, noPath()), shared);
    });
  };
}

const noPath = (): SecaggError => new SecaggError('malformed', 'the URL has no path');

/** Groups operations by path and method. Order is preserved, because the first matching path wins. */
function byPath(operations: readonly Operation[]): Map<string, Map<string, Operation>> {
  const paths = new Map<string, Map<string, Operation>>();
  for (const operation of operations)
    paths.getOrInsert(operation.path, new Map()).set(operation.method.toUpperCase(), operation);
  return paths;
}

function otherMethod(shared: Shared, request: Request, known: readonly string[]): Reply {
  const headers = { allow: [...known, ...(known.includes('GET') ? ['HEAD'] : [])].sort().join(', ') };
  if (request.method === 'OPTIONS') return { status: 204, headers };
  const rejection = rejectRequest(
    shared,
    new SecaggError('method_not_allowed', `method not allowed; use one of ${headers.allow}`),
  );
  return { ...rejection, headers };
}

/**
 * A shared abort reason. Every connection eventually closes, and a new error each time would cost more than some
 * responses.
 */
const GONE = new DOMException('the client disconnected', 'AbortError');

/**
 * Returns a signal that aborts when the client disconnects or the service shuts down. It is created lazily, because
 * most handlers never need it and it costs more than many of them do.
 */
function goneSignal(response: Response, closing: AbortSignal): AbortSignal {
  if (closing.aborted || response.destroyed) return AbortSignal.abort(GONE);
  const gone = new AbortController();
  const end = () => {
    closing.removeEventListener('abort', end);
    gone.abort(GONE);
  };
  response.once('close', end);
  closing.addEventListener('abort', end);
  return gone.signal;
}

async function serve(operation: Operation, shared: Shared, request: Request, response: Response): Promise<void> {
  failpoint(`received:${operation.id}`);
  const startedMs = performance.now();
  let signal: AbortSignal | undefined;
  const gone = () => (signal ??= goneSignal(response, shared.closing));
  const held = new HeldResources();
  let leaves: (() => void) | undefined;
  try {
    let reply = await answer(operation, shared, request, { response, gone, held });
    try {
      const { download, body } = reply;
      const buffer = download ? (download.sharedBuffer ?? { length: download.bufferBytes }) : body;
      leaves = shared.admission.beginReply(buffer);
    } catch (error) {
      reply = rejectRequest(shared, error, operation, request);
    }
    failpoint(`before-reply:${operation.id}`);
    if (response.writableEnded || response.destroyed) return;
    response.once('finish', () => failpoint(`after-reply:${operation.id}`));
    const isUnread = !request.complete && operation.method !== 'get' && !hasShortBody(request);
    if (isUnread) response.setHeader('connection', 'close');
    const rest = isUnread ? discardRest(request, shared.limits.bodyGraceMs) : undefined;
    const sent = sendReply(response, reply, shared, rest);
    if (operation.waits === undefined)
      shared.onAnswered?.(operation.id, reply.status, (performance.now() - startedMs) / 1000);
    // Free the concurrency slot now, so that a slow client counts only against the response buffer limit.
    if (!reply.stream) held.freeAll();
    await sent.catch((error: unknown) => {
      if (!reply.download) throw error;
      // The status has already been sent, so closing the connection is the only way to notify the client.
      response.destroy();
      rejectRequest(shared, error, operation, request);
    });
  } finally {
    leaves?.();
    held.freeAll();
  }
}

/** Produces the response once all state that it could reveal is durable. A timeout error reveals no state. */
async function answer(operation: Operation, shared: Shared, request: Request, exchange: Exchange): Promise<Reply> {
  const holding = new Holding();
  const waits = operation.waits !== undefined;
  const handled = async (deadline: Deadline): Promise<Reply> => {
    let reply: Reply;
    let settled: (() => Promise<void>) | undefined;
    try {
      const address = callerAddress(request, shared.limits.trustedProxies);
      // Only a valid cookie causes a query, so an anonymous client cannot reach the database before admission control.
      if (request.headers.cookie !== undefined) await shared.access.logins?.loadSession(request.headers);
      requireLogin(operation, request.headers, shared.access);
      const query = extractQuery(request.url);
      // Apply admission control first, so that rejected requests never reach the database.
      if (operation.bypassesAdmission !== true) enter(operation, shared.admission, address, query, exchange.held);
      const call = createCall(operation, shared, request, { ...exchange, address, query, deadline, holding });
      if (!operation.mayBeStale) await shared.fresh?.();
      if (!operation.mayBeUncommitted) settled = shared.reading?.();
      reply = await operation.handle(call);
      // A long poll responds with later state than it first read, and ensures that state's durability itself.
      if (waits) settled = undefined;
    } catch (error) {
      reply = rejectRequest(shared, error, operation, request);
    }
    await settled?.();
    return reply;
  };
  // A handler holds its body until it returns, even if the request has timed out.
  const release = (): void => shared.admission.bodies.release(holding);
  let deadline: Deadline | undefined;
  try {
    return await new Promise<Reply>((resolve, reject) => {
      deadline = new Deadline(shared.limits.requestTimeoutMs + (waits ? MAX_WAIT_MS : 0), reject);
      handled(deadline).finally(release).then(resolve, reject);
    });
  } catch (error) {
    return rejectRequest(shared, error, operation, request);
  } finally {
    deadline?.cancel();
  }
}

/** Applies the rate, queue and long-poll limits before the handler runs. */
function enter(
  { waits, request, urgent }: Operation,
  admission: Admission,
  address: string,
  query: URLSearchParams,
  held: HeldResources,
): void {
  admission.countRequest(address);
  if (waits === undefined) {
    // A request with a body joins the queue once the body has been read.
    if (request !== undefined) return;
    if (urgent !== true) admission.requireCapacity();
    held.add(admission.beginWork());
    return;
  }
  const id = waits === null ? undefined : (query.get(waits) ?? undefined);
  if (id !== undefined) admission.countRouter(id, address);
  held.add(admission.beginWait(address, id));
}

interface Exchange {
  readonly response: Response;
  readonly gone: () => AbortSignal;
  readonly held: HeldResources;
}

interface CallParts extends Exchange {
  readonly address: string;
  readonly query: URLSearchParams;
  readonly deadline: Deadline;
  readonly holding: Holding;
}

/**
 * Creates the signal on demand. The getter is on a class because a getter on each request object would give every
 * request its own hidden class, through which V8 retains the request until a full garbage collection.
 */
class WithSignal {
  constructor(private readonly gone: () => AbortSignal) {}

  get signal(): AbortSignal {
    return this.gone();
  }
}

/**
 * Builds the handler's argument. Throws `invalid` for a bad parameter, or `malformed` for an unsupported content type.
 */
function createCall(
  operation: Operation,
  { admission, queue, limits }: Shared,
  request: Request,
  { response, address, query, gone, deadline, held, holding }: CallParts,
): Call {
  const { urgent } = operation;
  const type = acceptedType(operation, request.headers);
  const msPerByte = 1000 / limits.bodyBytesPerSecond;
  const buffer = admission.bodies;
  const lag = { graceMs: limits.bodyGraceMs, msPerByte, check: () => buffer.rejectionIfContended(holding) };
  return Object.assign(new WithSignal(gone), {
    params: parseParameters(operation.params ?? {}, request.params),
    query: operation.ignoresQuery ? {} : parseQuery(operation.query ?? {}, query),
    headers: request.headers,
    target: `${request.url.split('?', 1)[0]}?${query.toString()}`,
    contentType: type,
    address,
    countRouter: (id) => admission.countRouter(id, address),
    body: async (limit) => {
      if (urgent !== true) admission.requireCapacity();
      deadline.pause();
      const allowedMs = limits.bodyGraceMs + msPerByte * Number(request.headers['content-length'] ?? limit);
      const pieces = bodyStream(request, type, limit, { allowedMs, msPerByte: 0, lag });
      const bytes = await readBody(pieces, buffer, holding);
      deadline.restart();
      held.add(admission.beginWork());
      if (urgent !== true) await queue.waitToStart();
      deadline.throwIfExpired();
      return bytes;
    },
    stream: async function* (limit, maxHeldBytes) {
      if (urgent !== true) admission.requireCapacity();
      deadline.pause();
      try {
        const pace = { allowedMs: limits.bodyGraceMs, msPerByte, signal: gone(), lag };
        yield* admission.countSteps(streamBody(request, { type, limit, maxHeldBytes, pace, buffer, holding }));
      } finally {
        deadline.restart();
        held.add(admission.beginWork());
      }
    },
    onAbandoned: (listener) => {
      if (response.destroyed || deadline.hasExpired) return listener();
      deadline.onExpiry(listener);
      response.once('close', () => response.writableEnded || deadline.hasExpired || listener());
    },
  } satisfies Omit<Call, 'signal'>);
}

/**
 * Returns whether an error only means that a resource does not exist yet or at all. That does not count as a failure.
 */
export const isAnswer = (method: string, { code }: SecaggError): boolean =>
  ['get', 'head'].includes(method) && [404, 409].includes(problems[code].status);

function rejectRequest(
  shared: Shared,
  error: unknown,
  { id = 'none', method = 'none', errorBody }: Partial<Pick<Operation, 'id' | 'errorBody'> & { method: string }> = {},
  request?: Request,
): Reply {
  const problem = asSecaggError(error);
  shared.onProblem(problem, error, id, !isAnswer(method, problem), request?.headers ?? {});
  return { ...problemReply(problem), ...errorBody?.(problem, request?.headers['content-type'] ?? '') };
}

/** The admission capacity that a request holds until its response is sent or its client disconnects. */
class HeldResources {
  private cleanups: (() => void)[] = [];
  private isOver = false;

  add(free: () => void): void {
    // A handler may outlive its abandoned request, so free anything that it acquires afterwards.
    if (this.isOver) free();
    else this.cleanups.push(free);
  }

  freeAll(): void {
    this.isOver = true;
    for (const free of this.cleanups) free();
    this.cleanups = [];
  }
}

/** A request's timeout. It is paused while the body is read, because that has its own timeout. */
class Deadline {
  private readonly timer: NodeJS.Timeout;
  private isPaused = false;
  private error: SecaggError | undefined;
  private readonly listeners: (() => void)[] = [];

  constructor(ms: number, onTimeout: (error: SecaggError) => void) {
    this.timer = setTimeout(() => {
      if (this.isPaused) return;
      this.error = new SecaggError('unavailable', 'the request timed out');
      onTimeout(this.error);
      for (const listener of this.listeners.splice(0)) listener();
    }, ms);
  }

  get hasExpired(): boolean {
    return this.error !== undefined;
  }

  onExpiry(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** The client may already be sending the body again, so a handler must not start to process it. */
  throwIfExpired(): void {
    if (this.error) throw this.error;
  }

  /** @throws the timeout's error if it has expired */
  pause(): void {
    this.throwIfExpired();
    this.isPaused = true;
  }

  /** Allows the full time again. Reusing the timer is cheaper than replacing it. */
  restart(): void {
    this.isPaused = false;
    this.timer.refresh();
  }

  cancel(): void {
    clearTimeout(this.timer);
  }
}
