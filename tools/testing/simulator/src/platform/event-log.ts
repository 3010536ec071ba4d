/** Records the events of a simulation in order. Retains the most recent events and a digest of the whole log. */
import { createHash } from 'node:crypto';
import { type Party } from './party';
import { type Scheduler } from './scheduler';

const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'] as const;
const MAX_EVENTS = 4000;

/** Error codes that a faulty network can legitimately cause. The services still log them as errors for operators. */
const EXPECTED: ReadonlySet<unknown> = new Set(['stale_documents']);

type Fields = Readonly<Record<string, unknown>>;

/** As in pino, each method accepts either a message, or fields and a message. */
type LogMethods = Record<(typeof LEVELS)[number], (first: unknown, second?: unknown) => void>;

/** The methods of a pino logger that the services call. */
interface SimulatedLogger extends LogMethods {
  child(): SimulatedLogger;
  bindings(): Fields;
}

export class EventLog {
  private readonly hash = createHash('sha256');
  private kept: { readonly party: string; readonly line: string }[] = [];

  /** @param print receives every line, if tracing is enabled */
  constructor(
    private readonly scheduler: Scheduler,
    private readonly onError: (party: string, text: string) => void,
    private readonly print?: (line: string) => void,
  ) {}

  add(party: string, text: string): void {
    const line = `${(this.scheduler.nowMs / 1000).toFixed(3).padStart(9)} ${party.padEnd(12)} ${text}`;
    this.hash.update(line);
    this.kept.push({ party, line });
    if (this.kept.length > 2 * MAX_EVENTS) this.kept = this.kept.slice(-MAX_EVENTS);
    this.print?.(line);
  }

  /** Returns the last `count` lines of one party, or of all parties if `party` is undefined. */
  last(party: string | undefined, count: number): string[] {
    return this.kept
      .filter((event) => party === undefined || event.party === party)
      .slice(-count)
      .map(({ line }) => line);
  }

  /** Finalises the log and returns its digest. */
  digest(): string {
    return this.hash.digest('hex');
  }

  /** Creates the logger that a simulated service uses instead of pino. */
  createLogger(party: Party): SimulatedLogger {
    const createLogMethod = (level: string) => (first: unknown, second?: unknown) => {
      if (!party.isAlive) return;
      const text = typeof first === 'string' ? first : `${String(second)} ${formatFields(first as Fields)}`;
      this.add(party.name, `${level}: ${text}`);
      if ((level === 'error' && !EXPECTED.has((first as Fields).code)) || level === 'fatal')
        this.onError(party.name, `${text}${getStack(first)}`);
    };
    const levels = Object.fromEntries(LEVELS.map((level) => [level, createLogMethod(level)])) as LogMethods;
    // `bindings` marks the logger as pino-compatible, so that the services call it directly.
    // Child loggers only improve readability, for example by replacing hashes with names, so reuse the parent.
    const logger: SimulatedLogger = { ...levels, child: () => logger, bindings: () => ({}) };
    return logger;
  }
}

/**
 * Returns the stack of the logged error, if any. Stacks stay out of the log because they differ between Node.js
 * versions.
 */
function getStack(fields: unknown): string {
  const { error } = (fields ?? {}) as { error?: unknown };
  return error instanceof Error ? `\n${error.stack}` : '';
}

const formatFields = (fields: Fields): string =>
  JSON.stringify(fields, (_key, value: unknown) =>
    value instanceof Error ? value.message : typeof value === 'bigint' ? String(value) : value,
  );
