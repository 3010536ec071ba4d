/**
 * Ingests a log file into a store in memory, and returns the calls that would enter rounds.
 *
 * The store retains only the latest calls. Releasing older ones acts like a round's claim: a later report of such a
 * call is still a duplicate, but can no longer correct, score or replace it.
 */
import {
  type BodyPart,
  type LogReplayRequest,
  type ReplayOutcome,
  type ReplayStep,
} from '@secagg/gateway-formats/log-replay';
import { idsOfPlain, type IncomingRow, type RowOutcome } from '@secagg/gateway-formats/rows';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { listNames } from '../../store/observations/links/call-attempts';
import { openDefaultBatches, openTablesInMemory } from './memory-store';
import { type IngestStore, type OpenBatches } from './open-batch';
import { type ExclusionReason, explainRankingId, isRouted } from './row-fate';

/** A report can change any of at least this many calls before it. */
const RETAINED_CALLS = 50_000;
/** The store must never become full, because it would then sample the calls. */
const CAPACITY = 1_000_000_000;

/** The facts about a call that the store does not retain. */
interface OpenCall {
  readonly timeMs: number | undefined;
  /** The names by which another log can refer to the call. */
  readonly reportIds: Set<string>;
  exclusion?: ExclusionReason;
}

const createOutcome = (): ReplayOutcome => ({
  calls: [],
  skipped: [],
  rejected: [],
  rejectedCalls: [],
  scores: 0,
  unmatchedScores: 0,
});

/** A log can start between a call's attempts, so a report also has the names that it shares with the other attempts. */
function listReportIds(row: IncomingRow): string[] {
  if (row.kind === 'score' || !row.ids) return [];
  const { ids, attempt, keyHash } = row;
  return [ids.own, ...(attempt && !attempt.sequence ? listNames({ attempt, keyHash }, 'attempt', [0, 1]) : [])];
}

export class LogReplay {
  private readonly tables = openTablesInMemory(CAPACITY);
  private readonly batches: OpenBatches;
  /** The accepted calls that are not released yet, by their id in the store. */
  private readonly openCalls = new Map<number, OpenCall>();
  private outcome = createOutcome();
  /** A body is broken after a syntax error, which makes its remaining parts unreadable. */
  private body: 'open' | 'broken' | undefined;
  private unnamedRows = 0;

  constructor(
    { log: { listedTasks } }: LogReplayRequest,
    private readonly retainedCalls = RETAINED_CALLS,
  ) {
    const isListed = (key: string): boolean => listedTasks?.includes(splitKey(key).task) ?? true;
    this.batches = openDefaultBatches(this.tables, isListed, (store) => ({
      acceptRows: (rows) => this.acceptRows(store, rows),
    }));
  }

  async step({ parts, endsLog }: ReplayStep): Promise<ReplayOutcome> {
    for (const part of parts) {
      await this.readPart(part);
      if (this.openCalls.size >= 2 * this.retainedCalls) this.release(this.openCalls.size - this.retainedCalls);
    }
    if (endsLog) this.release(this.openCalls.size);
    const { outcome } = this;
    outcome.unmatchedScores = this.tables.requests.unmatchedScores;
    this.outcome = createOutcome();
    if (endsLog) this.tables.close();
    return outcome;
  }

  private async readPart({ source, place, bytes, endsBody }: BodyPart): Promise<void> {
    const { body, outcome } = this;
    this.body = endsBody ? undefined : (body ?? 'open');
    if (body === 'broken') return;
    const format = source === 'litellm' ? 'lines' : 'json';
    const start = body ? undefined : ({ source, format, bounds: DEFAULT_BOUNDS } as const);
    const step = { id: 0, start, pieces: [bytes], end: endsBody ? 'whole' : undefined } as const;
    const { result, notes } = await this.batches.step(step);
    for (const { model, rejected } of notes.flatMap(({ outcomes = [] }) => outcomes)) {
      const { calls, successes } = rejected;
      if (successes > 0) outcome.rejectedCalls.push({ model, success: true, rows: successes });
      if (calls > successes) outcome.rejectedCalls.push({ model, success: false, rows: calls - successes });
    }
    if (!result) return;
    const { skipped, rejected, rejected_not_listed: notListed } = result.answer;
    const reject = (message: string, rows: number, index?: number): void =>
      void outcome.rejected.push({ message, place, index, rows });
    outcome.skipped.push(...Object.entries(skipped));
    for (const { message, index } of rejected) reject(message, 1, index);
    if (notListed) reject('further invalid rows', notListed);
    const { problem } = result;
    if (!problem) return;
    if (problem.kind === 'problem' && problem.code === 'malformed')
      reject('the rest of the export is cut off, or is not valid JSON', 1);
    else outcome.problem = { message: problem.message, place };
    if (!endsBody) this.body = 'broken';
  }

  private async acceptRows(store: IngestStore, reported: readonly IncomingRow[]): Promise<readonly RowOutcome[]> {
    // Only a name leads to a row's id in the store.
    const rows = reported.map((row) =>
      row.kind === 'score' ? row : { ...row, ids: row.ids ?? idsOfPlain(String(this.unnamedRows++)) },
    );
    const outcomes = await store.acceptRows(rows);
    const names = this.tables.requests.known(rows.flatMap((row) => (row.kind === 'score' ? [] : row.ids.own)));
    for (const [i, row] of rows.entries()) {
      const isAccepted = outcomes[i] === 'accepted';
      if (row.kind === 'score') {
        if (isAccepted) this.outcome.scores += 1;
        continue;
      }
      const id = names.first([row.ids.own]) ?? -1;
      // A later row of the same batch can already have merged this call with another, or withdrawn it.
      if (isAccepted && (id < 0 || this.openCalls.has(id))) this.outcome.skipped.push(['duplicate', 1]);
      else if (isAccepted) this.openCalls.set(id, { timeMs: row.endedAtMs, reportIds: new Set() });
      const call = this.openCalls.get(id);
      if (call) for (const name of listReportIds(reported[i])) call.reportIds.add(name);
      if (call && isRouted(row)) call.exclusion = explainRankingId(row);
    }
    return outcomes;
  }

  /** Adds the oldest calls to the outcome, and removes them from the store. */
  private release(count: number): void {
    const { observations, excluded, claims, transaction } = this.tables;
    const ids = [...this.openCalls.keys()].sort((a, b) => a - b).slice(0, count);
    if (ids.length === 0) return;
    const waiting = new Map(observations.waiting.listDraws(0, true).map((row) => [row.id, row]));
    const countedIds = ids.filter((id) => waiting.has(id));
    const bodies = [...observations.read(countedIds)];
    let next = 0;
    for (const id of ids) {
      const { timeMs, reportIds, exclusion = 'later_attempt' } = this.openCalls.get(id)!;
      this.openCalls.delete(id);
      const row = waiting.get(id);
      if (row) {
        const { key, requester } = row;
        const observation = { ...bodies[next++], ...splitKey(key), ...(requester && { requester }) };
        this.outcome.calls.push({ observation, timeMs, reportIds: reportIds.size > 0 ? [...reportIds] : undefined });
      } else this.outcome.skipped.push([excluded.has(id) ? exclusion : 'duplicate', 1]);
    }
    transaction(() => {
      observations.delete(countedIds);
      claims.markClaimedUntil(ids[ids.length - 1]);
    });
  }
}
