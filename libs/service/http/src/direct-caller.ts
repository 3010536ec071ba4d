/**
 * Calls a service's operations from the same process. A call runs the same handler as an HTTP request, so it has the
 * same validation, size limits, durability and metrics. It needs no login and is not subject to rate limits.
 */
import { getErrorMessage } from '@secagg/host/faults';
import { type Part } from '@secagg/host/parts';
import { SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { JSON_TYPE } from './content';
import { type Call, type Operation, type Reply } from './operation';
import { parseParameters } from './parameters';
import { asSecaggError } from './problem';
import { isAnswer, type ServeOptions } from './serve';

export interface DirectRequest {
  /** A value to send as JSON. */
  readonly json?: unknown;
  /** A binary body. The caller copies it, because a handler may transfer it to another thread. */
  readonly binary?: { readonly type: string; readonly bytes: Uint8Array };
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** Names must be in lower case. */
  readonly headers?: Readonly<Record<string, string | undefined>>;
}

export class DirectCaller implements Part {
  private readonly operations: ReadonlyMap<string, Operation>;
  private readonly pending = new Set<Promise<unknown>>();

  constructor(
    operations: readonly Operation[],
    private readonly options: Pick<ServeOptions, 'closing' | 'fresh' | 'reading' | 'onAnswered' | 'onProblem'>,
  ) {
    this.operations = new Map(operations.map((operation) => [operation.id, operation]));
  }

  /**
   * Calls the operation with this id.
   * @throws SecaggError with the code that the HTTP response would have, or `unavailable` if the service has closed
   */
  async call(id: string, request: DirectRequest = {}): Promise<Reply> {
    const operation = this.operations.get(id);
    if (!operation) throw new Error(`unknown operation ${id}`);
    if (this.options.closing.aborted) throw new SecaggError('unavailable', 'the service has been closed');
    const reply = this.run(operation, request);
    this.pending.add(reply);
    try {
      return await reply;
    } finally {
      this.pending.delete(reply);
    }
  }

  /** Like {@link call}, but returns the parsed JSON response. */
  async callJson<T>(id: string, request?: DirectRequest): Promise<T> {
    return JSON.parse((await this.call(id, request)).body as string) as T;
  }

  /** Waits for the calls in progress. Stop the main server first, because that rejects new calls and ends long polls. */
  async stop(): Promise<void> {
    await Promise.allSettled(this.pending);
  }

  private async run(operation: Operation, request: DirectRequest): Promise<Reply> {
    const { closing, fresh, reading, onAnswered, onProblem } = this.options;
    const startedMs = performance.now();
    const record = (status: number): void => {
      if (operation.waits === undefined) onAnswered?.(operation.id, status, (performance.now() - startedMs) / 1000);
    };
    try {
      // Encode the body before the first await, so that the application can reuse its objects immediately.
      const call = createCall(operation, request, closing);
      if (!operation.mayBeStale) await fresh?.();
      const settled = operation.waits === undefined ? reading?.() : undefined;
      const reply = await operation.handle(call).finally(settled);
      record(reply.status);
      return reply;
    } catch (error) {
      const problem = asSecaggError(error);
      onProblem(problem, error, operation.id, !isAnswer(operation.method, problem));
      record(problems[problem.code].status);
      throw problem === error ? problem : Object.assign(problem, { cause: error });
    }
  }
}

function createCall(operation: Operation, request: DirectRequest, signal: AbortSignal): Call {
  const bytes = Buffer.from(request.binary?.bytes ?? encodeJson(request.json));
  const body = async (limit: number): Promise<Buffer> => {
    if (bytes.length <= limit) return bytes;
    throw new SecaggError('too_large', `the request is too large: ${bytes.length} bytes (limit: ${limit})`, { limit });
  };
  return {
    params: parseParameters(operation.params ?? {}, request.params ?? {}),
    query: parseParameters(operation.query ?? {}, request.query ?? {}),
    headers: request.headers ?? {},
    contentType: request.binary?.type ?? JSON_TYPE,
    signal,
    address: 'local',
    countRouter: () => undefined,
    body,
    async *stream(limit) {
      yield await body(limit);
    },
  };
}

/** JSON would encode NaN and infinities as null, which means "absent". As strings, they fail validation instead. */
const replaceNonFinite = (_name: string, value: unknown): unknown =>
  typeof value === 'number' && !Number.isFinite(value) ? String(value) : value;

function encodeJson(value: unknown): string {
  try {
    return JSON.stringify(value, replaceNonFinite) ?? '';
  } catch (error) {
    throw new SecaggError('invalid', `cannot encode the argument as JSON: ${getErrorMessage(error).split('\n')[0]}`);
  }
}
