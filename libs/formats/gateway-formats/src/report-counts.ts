/** Counts the outcomes of reported rows since start-up, for metrics and for plain-language notes to the operator. */
import { type IngestAnswer } from '@secagg/schema/internal/ingest-answer';
import { type TaskOrigin } from './names';
import { type IngestSource, type RouterNodeMetrics } from '@secagg/metrics';
import { type SecaggError } from '@secagg/schema';
import { DailyRejections, type Rejections } from './daily-rejections';
import { type ModelOutcomes } from './outcome-counts';
import { type Losses, MIN_REPORTS, MIN_SHARE, RecentLosses } from './recent-losses';
import { SKIP_REASONS, type SkipReason } from './rows';

/** The part of `reports` in a node's status that this module counts. */
interface ReportStatus {
  readonly accepted: number;
  readonly skipped: Record<string, number>;
  readonly rejected: Record<string, number>;
  readonly notes: string[];
}

const MAX_REASONS = 100;

const SKIPPED: Readonly<Record<string, string>> = {
  caller_failure: "failed because of the caller's input or your provider account, and do not count against a model",
  client_gone: 'were cancelled by the caller',
  never_sent: 'failed before reaching a model (invalid key, unknown model or exhausted budget)',
  no_scale: 'are scores with an unknown scale: set evaluationScale',
  rate_limit: 'were rate-limited by the provider',
  unlisted: 'were discarded because the catalogue lacks their model or task',
  unsupported_route:
    'came through a route of LiteLLM whose outcomes cannot be counted, such as a pass-through route: ' +
    'use /v1/chat/completions, /v1/messages or /v1/responses',
};

/** The sender meant these rows to count, and its owner can make them count. */
const LOST: ReadonlySet<string> = new Set<SkipReason>(['no_scale', 'reserved_name']);
/** These rows describe neither a request nor a score. They can far outnumber the others, and would hide a loss. */
const UNRELATED: ReadonlySet<string> = new Set<SkipReason>([
  'call_type',
  'health_check',
  'no_model_call',
  'no_score',
  'other_evaluation',
]);
/** The errors that the same body would cause again, unlike an overload or a missing token. */
const BODY_ERRORS: readonly SecaggError['code'][] = ['malformed', 'invalid', 'too_large', 'duplicate'];

export class Reports {
  readonly tasks = new TaskCounts();
  private accepted = 0;
  private readonly skipped = new Map<string, number>();
  private readonly rejected = new Map<string, number>();

  private readonly recent: RecentLosses;
  private readonly daily: DailyRejections;
  /** The stale reports since start-up that the store has found, and those of them that belong to an added batch. */
  private readonly stale = { found: 0, added: 0 };

  constructor(
    private readonly metrics: Pick<RouterNodeMetrics, 'rowsTaken' | 'tasksKnown'>,
    now: () => number,
  ) {
    this.recent = new RecentLosses(now);
    this.daily = new DailyRejections(now);
  }

  /** Starts a source's counters at zero. Otherwise, a rate would miss the first batch with each outcome. */
  initialiseMetrics(source: IngestSource): void {
    const { rowsTaken } = this.metrics;
    rowsTaken(source, 'accepted', '', 0);
    for (const reason of SKIP_REASONS) rowsTaken(source, 'skipped', reason, 0);
    for (const code of [...BODY_ERRORS, 'not_listed']) rowsTaken(source, 'rejected', code, 0);
  }

  /** Records the store's count of stale reports, which responses list as accepted. Call it before `add`. */
  setStaleCount(total: number): void {
    this.stale.found = total;
  }

  add(source: IngestSource, answer: IngestAnswer): void {
    const { accepted, skipped, rejected, rejected_not_listed: more = 0, tasks } = answer;
    const { rowsTaken, tasksKnown } = this.metrics;
    const lost = new Map<string, number>();
    let reports = accepted + rejected.length + more;
    this.accepted += accepted;
    if (accepted > 0) rowsTaken(source, 'accepted', '', accepted);
    for (const [reason, count] of Object.entries(skipped)) {
      add(this.skipped, reason, count);
      rowsTaken(source, 'skipped', reason, count);
      if (LOST.has(reason)) add(lost, reason, count);
      if (!UNRELATED.has(reason)) reports += count;
    }
    const byCode = new Map<string, number>();
    const causes = new Map<string, number>();
    for (const { code, path } of rejected) {
      add(byCode, code, 1);
      add(causes, this.countRejected(code, path, 1), 1);
    }
    if (more > 0) {
      add(byCode, 'not_listed', more);
      add(this.rejected, 'other', more);
      add(causes, 'other', more);
    }
    for (const [code, count] of byCode) rowsTaken(source, 'rejected', code, count);
    for (const [cause, count] of causes) add(lost, cause, count);
    this.daily.add(reports, causes);
    const stale = Math.min(accepted, this.stale.found - this.stale.added);
    this.stale.added += stale;
    if (stale > 0) add(lost, 'stale', stale);
    this.recent.add(reports, lost);
    if (!tasks) return;
    this.tasks.addAll(tasks);
    tasksKnown({ given: tasks.given, found: sum(Object.values(tasks.found)), default: tasks.default });
  }

  /** Counts a request that failed as a whole. A body, or the rest of one, that cannot be read counts as one report. */
  addFailure(source: IngestSource, { code, details }: SecaggError): void {
    if (!BODY_ERRORS.includes(code)) return;
    const count = typeof details.reports === 'number' ? details.reports : 1;
    const reason = this.countRejected(code, typeof details.path === 'string' ? details.path : undefined, count);
    this.metrics.rowsTaken(source, 'rejected', code, count);
    for (const window of [this.recent, this.daily]) window.add(count, new Map([[reason, count]]));
  }

  addOutcomes(outcomes: readonly ModelOutcomes[]): void {
    this.daily.addOutcomes(outcomes);
  }

  findRejections(): Rejections | undefined {
    return this.daily.find();
  }

  findLosses(): Losses | undefined {
    return this.recent.find();
  }

  status(otherNotes: readonly string[] = []): ReportStatus {
    return {
      accepted: this.accepted,
      skipped: Object.fromEntries(this.skipped),
      rejected: Object.fromEntries(this.rejected),
      notes: [...this.notes(), ...otherNotes],
    };
  }

  /** Returns the reason under which the reports are counted. */
  private countRejected(code: string, path: string | undefined, count: number): string {
    const wanted = path === undefined ? code : `${code}: ${path}`;
    const reason = this.rejected.has(wanted) || this.rejected.size < MAX_REASONS ? wanted : 'other';
    add(this.rejected, reason, count);
    return reason;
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
      .filter(({ part, of }) => of >= MIN_REPORTS && part >= MIN_SHARE * of)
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
