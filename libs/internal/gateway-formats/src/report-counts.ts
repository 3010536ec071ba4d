/** Counts the outcomes of reported rows since start-up, for metrics and for plain-language notes to the operator. */
import { type IngestAnswer, type RouterNodeStatus } from '@secagg/client';
import { type TaskOrigin } from './names';
import { type IngestSource, type RouterNodeMetrics } from '@secagg/metrics';

type ReportStatus = NonNullable<RouterNodeStatus['reports']>;

/** A note appears only if it affects at least this fraction of requests, and only after `MIN_REQUESTS` requests. */
const MIN_SHARE = 0.1;
const MIN_REQUESTS = 20;
const MAX_REASONS = 100;

const SKIPPED: Readonly<Record<string, string>> = {
  caller_failure: "failed because of the caller's input or your provider account, and do not count against a model",
  client_gone: 'were cancelled by the caller',
  never_sent: 'failed before reaching a model (invalid key, unknown model or exhausted budget)',
  no_scale: 'are scores outside 0..1: set evaluationScale',
  rate_limit: 'were rate-limited by the provider',
  unlisted: 'were discarded because the catalogue lacks their model or task',
};

export class Reports {
  readonly tasks = new TaskCounts();
  private accepted = 0;
  private readonly skipped = new Map<string, number>();
  private readonly rejected = new Map<string, number>();

  constructor(private readonly metrics: Pick<RouterNodeMetrics, 'rowsTaken' | 'tasksKnown'>) {}

  add(source: IngestSource, answer: IngestAnswer): void {
    const { accepted, skipped, rejected, rejected_not_listed: more = 0, tasks } = answer;
    const { rowsTaken, tasksKnown } = this.metrics;
    this.accepted += accepted;
    if (accepted > 0) rowsTaken(source, 'accepted', '', accepted);
    for (const [reason, count] of Object.entries(skipped)) {
      add(this.skipped, reason, count);
      rowsTaken(source, 'skipped', reason, count);
    }
    const byCode = new Map<string, number>();
    for (const { code, path } of rejected) {
      add(byCode, code, 1);
      const reason = path === undefined ? code : `${code}: ${path}`;
      add(this.rejected, this.rejected.has(reason) || this.rejected.size < MAX_REASONS ? reason : 'other', 1);
    }
    if (more > 0) {
      add(byCode, 'not_listed', more);
      add(this.rejected, 'other', more);
    }
    for (const [code, count] of byCode) rowsTaken(source, 'rejected', code, count);
    if (!tasks) return;
    this.tasks.addAll(tasks);
    tasksKnown({ given: tasks.given, found: sum(Object.values(tasks.found)), default: tasks.default });
  }

  status(otherNotes: readonly string[] = []): ReportStatus {
    return {
      accepted: this.accepted,
      skipped: Object.fromEntries(this.skipped),
      rejected: Object.fromEntries(this.rejected),
      notes: [...this.notes(), ...otherNotes],
    };
  }

  private notes(): string[] {
    const { given, found, default: without } = this.tasks.report;
    const unread = [...this.skipped].filter(([reason]) => reason in SKIPPED);
    const reports = this.accepted + sum(unread.map(([, count]) => count)) + sum(this.rejected.values());
    return [
      { part: without, of: given + sum(Object.values(found)) + without, text: 'of your requests have no task' },
      ...unread.map(([reason, part]) => ({ part, of: reports, text: `of your reports ${SKIPPED[reason]}` })),
      ...[...this.rejected].map(([why, part]) => ({
        part,
        of: reports,
        text: `of your reports were rejected for ${why}`,
      })),
    ]
      .filter(({ part, of }) => of >= MIN_REQUESTS && part >= MIN_SHARE * of)
      .sort((a, b) => b.part / b.of - a.part / a.of)
      .map(({ part, of, text }) => `${Math.round((100 * part) / of)}% ${text}`);
  }
}

const add = (counts: Map<string, number>, name: string, count: number): unknown =>
  counts.set(name, (counts.get(name) ?? 0) + count);
const sum = (counts: Iterable<number>): number => [...counts].reduce((total, count) => total + count, 0);

type TaskReport = NonNullable<IngestAnswer['tasks']>;

export class TaskCounts {
  private readonly counts = { given: 0, default: 0 };
  private readonly found = new Map<string, number>();

  add(origin: TaskOrigin, task: string, count = 1): void {
    if (origin === 'found') this.found.set(task, (this.found.get(task) ?? 0) + count);
    else this.counts[origin] += count;
  }

  addAll({ given, found, default: others }: TaskReport): void {
    this.counts.given += given;
    this.counts.default += others;
    for (const [task, count] of Object.entries(found)) this.add('found', task, count);
  }

  get report(): TaskReport {
    return { ...this.counts, found: Object.fromEntries(this.found) };
  }
}
