/** Collects lasting problems that the node's operator should fix (docs/reference/troubleshooting.md, "Warnings"). */
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { type Logger } from 'pino';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { formatCondition, toWarning } from './reader';

type ListedWarning = NonNullable<RouterNodeStatus['warnings']>[number];

/** A condition that the status also lists in `warnings`. */
export interface Warning {
  readonly condition: Condition;
  /** `node`, or the kind of client that reported the problem. */
  readonly source: string;
  /** Absent unless the condition is a recurring event. */
  readonly occurrences?: Occurrences;
}

interface Occurrences {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Limits the warnings that clients report. The node's own codes are a fixed set, and are never displaced. */
const MAX_CLIENT_WARNINGS = 64;
const MAX_TEXT_LENGTH = 400;
const NODE = 'node';

export class Warnings {
  private readonly raised = new Map<string, Required<Warning>>();
  private readonly checks: (() => readonly Condition[])[] = [];

  constructor(
    private readonly now: () => number,
    private readonly log: Pick<Logger, 'warn'>,
  ) {}

  /**
   * Records occurrences of a problem, and logs the first one.
   * @param client the kind of client that reported the problem, if the node did not detect the problem itself
   */
  raise(found: Condition, count = 1, client?: string): void {
    const nowMs = this.now();
    this.dropExpired(nowMs);
    const key = `${client ?? ''}:${found.reason}`;
    const before = this.raised.get(key);
    if (!before && client !== undefined && this.raised.size >= MAX_CLIENT_WARNINGS) return;
    const condition = toLines(found);
    const source = client ?? NODE;
    if (!before) this.log.warn({ code: condition.reason, source }, formatCondition(condition));
    const { count: earlier = 0, firstMs = nowMs } = before?.occurrences ?? {};
    this.raised.set(key, { condition, source, occurrences: { count: earlier + count, firstMs, lastMs: nowMs } });
  }

  /** Registers a check of the current state, which runs whenever the warnings are listed. */
  addDetector(check: () => readonly Condition[]): void {
    this.checks.push(check);
  }

  /** @param found current warnings that the caller has fetched from another thread */
  list(found: readonly Condition[] = []): Warning[] {
    this.dropExpired(this.now());
    const current = [...this.checks.flatMap((check) => check()), ...found];
    return [...this.raised.values(), ...current.map((condition) => ({ condition: toLines(condition), source: NODE }))];
  }

  private dropExpired(nowMs: number): void {
    // Use the absolute difference, so that a warning also clears if the clock was set back.
    for (const [key, { occurrences }] of this.raised)
      if (Math.abs(nowMs - occurrences.lastMs) >= WARNING_TTL_MS) this.raised.delete(key);
  }
}

/** Renders an entry of the status's `warnings`. */
export const renderWarning = ({ condition, source, occurrences }: Warning): ListedWarning => ({
  ...toWarning(condition),
  source,
  ...(occurrences && {
    count: occurrences.count,
    since: new Date(occurrences.firstMs).toISOString(),
    last_seen: new Date(occurrences.lastMs).toISOString(),
  }),
});

/** Adds the source and the occurrences to the detail, because the entries of `due` have no fields for them. */
export function annotateWarning({ condition, source, occurrences }: Warning): Condition {
  const origin = source === NODE ? '' : `reported by ${source}: `;
  return { ...condition, detail: origin + condition.detail + (occurrences ? formatOccurrences(occurrences) : '') };
}

const formatOccurrences = ({ count, lastMs }: Occurrences): string =>
  ` (${count > 1 ? `${count} times, last ` : ''}at ${new Date(lastMs).toISOString().slice(0, 16).replace('T', ' ')} UTC)`;

const toLines = (condition: Condition): Condition => ({
  ...condition,
  detail: toLine(condition.detail),
  remedies: condition.remedies.map((remedy) => ({ ...remedy, text: toLine(remedy.text) })),
});

/** Shortens a text and replaces its control characters, because it can come from a client and ends up in terminals. */
const toLine = (text: string): string =>
  (text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH - 1)}…` : text).replace(/[\p{Cc}\p{Cf}]/gu, ' ');
