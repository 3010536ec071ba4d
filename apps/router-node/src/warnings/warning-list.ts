/** Collects lasting problems that the node's operator should fix (docs/reference/troubleshooting.md, "Warnings"). */
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition, renderCondition } from '@secagg/conditions';
import { type Logger } from 'pino';
import { type Warning, WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { NODE_READER } from './reader';

type ListedWarning = NonNullable<RouterNodeStatus['warnings']>[number];

interface RaisedWarning extends Warning {
  readonly source: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Limits the warnings that clients report. The node's own codes are a fixed set, and are never displaced. */
const MAX_CLIENT_WARNINGS = 64;
const MAX_TEXT_LENGTH = 400;
const NODE = 'node';

export class Warnings {
  private readonly raised = new Map<string, RaisedWarning>();
  private readonly checks: (() => readonly Warning[])[] = [];

  constructor(
    private readonly now: () => number,
    private readonly log: Pick<Logger, 'warn'>,
  ) {}

  /**
   * Records occurrences of a problem, and logs the first one.
   * @param client the kind of client that reported the problem, if the node did not detect the problem itself
   */
  raise({ code, detail, action }: Warning, count = 1, client?: string): void {
    const nowMs = this.now();
    this.dropExpired(nowMs);
    const key = `${client ?? ''}:${code}`;
    const before = this.raised.get(key);
    if (!before && client !== undefined && this.raised.size >= MAX_CLIENT_WARNINGS) return;
    const warning = { code, source: client ?? NODE, detail: toLine(detail), action: toLine(action) };
    if (!before) this.log.warn({ code, source: warning.source }, `${warning.detail}; ${warning.action}`);
    const total = (before?.count ?? 0) + count;
    this.raised.set(key, { ...warning, count: total, firstMs: before?.firstMs ?? nowMs, lastMs: nowMs });
  }

  /** Registers a check of the current state, which runs whenever the warnings are listed. */
  watch(check: () => readonly Warning[]): void {
    this.checks.push(check);
  }

  /** @param found current warnings that the caller has fetched from another thread */
  list(found: readonly (Warning | Condition)[] = []): ListedWarning[] {
    this.dropExpired(this.now());
    const raised = Array.from(this.raised.values(), ({ firstMs, lastMs, ...warning }) => ({
      ...warning,
      since: new Date(firstMs).toISOString(),
      last_seen: new Date(lastMs).toISOString(),
    }));
    const current = this.checks
      .flatMap((check) => check())
      .concat(
        found.map((item) => ('remedies' in item ? { ...renderCondition(item, NODE_READER), code: item.reason } : item)),
      )
      .map(({ code, detail, action }) => ({ code, source: NODE, detail: toLine(detail), action: toLine(action) }));
    return [...raised, ...current];
  }

  private dropExpired(nowMs: number): void {
    // Use the absolute difference, so that a warning also clears if the clock was set back.
    for (const [key, { lastMs }] of this.raised)
      if (Math.abs(nowMs - lastMs) >= WARNING_TTL_MS) this.raised.delete(key);
  }
}

/** Shortens a text and replaces its control characters, because it can come from a client and ends up in terminals. */
const toLine = (text: string): string =>
  (text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH - 1)}…` : text).replace(/[\p{Cc}\p{Cf}]/gu, ' ');
