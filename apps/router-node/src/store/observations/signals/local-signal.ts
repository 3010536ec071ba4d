/**
 * Stores the totals of precomputed signals. A few rows have the signals since the last round. Further rows have the
 * pairs that rounds did not list, until they expire, and the totals that rounds have claimed. With periods, the signals
 * that arrive within a short time share one time of arrival, and a round claims every row unchanged.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type RequestSignal } from '@secagg/schema';
import { selectPairs, type SignalReport } from '@secagg/schema/internal/layout/signal-report';
import { type SignalLayout } from '@secagg/schema/internal/layout/signal-tally';
import { type PreviousSignal } from '@secagg/schema/internal/signal/declarations';
import { addTotals, type SignalTotals, sumPairs, sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { sumRouterSignal } from '@secagg/schema/internal/stored-rounds/router-signal';
import { AcceptedSignals } from './accepted-signals';
import { type PeriodTable, PERIOD_STEPS } from '../claims/periods';
import { SignalRecords } from './signal-records';
import { type SignalGroup, SignalSummary } from './signal-summary';

/** The totals of one or more consecutive signals. */
export interface SignalBatch extends SignalTotals {
  readonly endMs: number;
  /** When the batch's first signal arrived. Undefined in the rows of earlier releases. */
  readonly arrivedAtMs?: number | undefined;
}

interface Row extends SignalBatch {
  readonly id: number;
  readonly cluster: string;
  /** False if an earlier release accepted the signal under the privacy unit `router`. No round can use such a row. */
  readonly isPerRequest: boolean;
  readonly unlistedIn: string | null;
  readonly sinceMs: number | null;
}

/** Describes a waiting row, so that a new signal does not have to read it. */
interface RowHeader extends Pick<Row, 'id' | 'unlistedIn' | 'arrivedAtMs'> {
  readonly pairCount: number;
}

/** A value that is derived from the waiting totals, and that each new signal updates. */
interface WaitingView {
  add(totals: SignalTotals): unknown;
}

interface WaitingCache {
  headers?: readonly RowHeader[];
  readonly views: Map<string, { readonly inputs: readonly unknown[]; readonly view: WaitingView }>;
}

export interface SignalScope {
  readonly cluster: string;
  readonly retentionMs: number;
}

type Catalogue = Pick<SignalLayout, 'keys' | 'max_requests_per_pair'>;

/** Unlisted pairs expire in this many steps, which limits the number of rows. */
const RETENTION_STEPS = 7;
/** A signal absorbs a row that has at most this many times its pairs, so the number of rows grows logarithmically. */
const MERGE_RATIO = 2;

const hashCatalogue = ({ keys }: Catalogue): string => createHash('sha256').update(keys.join('\n')).digest('hex');
const countRequests = (rows: readonly Row[]): number => rows.reduce((sum, row) => sum + sumPairs(row, 'requests'), 0);

/** The unlisted pairs that a round without a period left behind are older than any period. */
const isInPeriod = (row: Pick<Row, 'unlistedIn' | 'arrivedAtMs'>, startMs: number): boolean =>
  row.unlistedIn === null && (row.arrivedAtMs ?? 0) >= startMs;

const toHeader = ({ id, unlistedIn, arrivedAtMs, pairs }: SignalGroup & Pick<Row, 'id'>): RowHeader => ({
  id,
  unlistedIn,
  arrivedAtMs,
  pairCount: Object.keys(pairs).length,
});

/** Selects the latest rows that are small enough to merge with a batch, and that have its time of arrival. */
function selectMergeable(headers: readonly RowHeader[], { pairs, arrivedAtMs }: SignalBatch): RowHeader[] {
  let pairCount = Object.keys(pairs).length;
  let first = headers.length;
  for (; first > 0; first--) {
    const row = headers[first - 1];
    if (row.unlistedIn !== null || row.arrivedAtMs !== arrivedAtMs || row.pairCount > MERGE_RATIO * pairCount) break;
    pairCount += row.pairCount;
  }
  return headers.slice(first);
}

const merge = (batches: readonly SignalBatch[]): SignalBatch => ({
  ...addTotals(batches),
  arrivedAtMs: batches[0].arrivedAtMs,
  endMs: Math.max(...batches.map(({ endMs }) => endMs)),
});

/** Lists the reported names that a round counts. Rows retain these names, because the round may abort. */
function listMatchingKeys(rows: readonly Row[], catalogue: Catalogue): Catalogue {
  const matchKey = createRoundMatcher(catalogue);
  const listed = new Set(catalogue.keys);
  const reported = new Set(rows.flatMap(({ pairs }) => Object.keys(pairs)));
  return { keys: [...reported].filter((key) => listed.has(matchKey(key))).sort() };
}

/** Releases before 0.5 stored the signal itself. */
function parseBody(text: string, isPerRequest: boolean): SignalBatch & Pick<Row, 'cluster'> {
  const body = JSON.parse(text) as RequestSignal | Row;
  if ('pairs' in body) return body;
  const totals = isPerRequest ? sumRequestSignal(body) : sumRouterSignal(body);
  return { ...totals, cluster: body.cluster_hash, endMs: Date.parse(body.timestamp) };
}

/** All methods that write run in the caller's transaction. */
export class LocalSignalTable {
  readonly records: SignalRecords;
  readonly accepted: AcceptedSignals;
  /** Increases with every change to the rows. A rollback does not change it, so read it only outside a transaction. */
  revision = 0;
  /** Covers only committed rows, and is discarded when one of them changes, so a rollback cannot make it wrong. */
  private summary = new SignalSummary();
  /** A new signal updates this cache. Any other change, and the rollback of any change, discards it. */
  private cache: WaitingCache | undefined;

  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    readonly scope: SignalScope,
    private readonly periods: PeriodTable,
  ) {
    this.records = new SignalRecords(database, sealed);
    this.accepted = new AcceptedSignals(database, sealed, this.records);
    database.trackMemory(() => {
      const { revision } = this;
      return () => {
        if (this.revision !== revision) this.cache = undefined;
      };
    });
  }

  get previous(): PreviousSignal | undefined {
    const [endMs, sequence] = this.database.get('SELECT signal_end_ms, signal_sequence FROM state') as (
      | number
      | null
    )[];
    return endMs === null ? undefined : { endMs, sequence: sequence ?? undefined };
  }

  set previous(signal: PreviousSignal | undefined) {
    const sql = 'UPDATE state SET signal_end_ms = ?, signal_sequence = ?';
    this.database.run(sql, signal?.endMs ?? null, signal?.sequence ?? null);
  }

  /** Reads and rewrites only small rows, so that the average cost of a signal follows its own size. */
  add(signal: SignalBatch): void {
    const { terms, claimedMs } = this.periods;
    const nowMs = this.periods.stamp();
    const openSinceMs = terms ? Math.max(claimedMs, nowMs - terms.minMs / PERIOD_STEPS) : 0;
    const { views, headers = this.read().map(toHeader) } = this.getCache();
    // The time must not depend on which rows are merged, because their sizes depend on the requests.
    const open = headers.findLast((row) => isInPeriod(row, openSinceMs));
    const batch = { ...signal, arrivedAtMs: open ? open.arrivedAtMs : nowMs };
    const absorbed = selectMergeable(headers, batch);
    const rows = absorbed.length > 0 ? this.read(absorbed[0].id - 1) : [];
    this.delete(rows);
    const merged = merge([...rows, batch]);
    const header = toHeader({ ...merged, id: this.insert(merged), unlistedIn: null });
    for (const { view } of views.values()) view.add(signal);
    this.cache = { views, headers: [...headers.slice(0, headers.length - absorbed.length), header] };
  }

  /**
   * Returns a view that has received all waiting totals. They are read again only if `inputs` differ from those of the
   * last call with this name, or if anything but a new signal has changed the rows.
   * @param catalogue as for {@link sumWaiting}
   */
  follow<View extends WaitingView>(
    name: string,
    inputs: readonly unknown[],
    create: () => View,
    catalogue?: Catalogue,
  ): View {
    const { views } = this.getCache();
    const known = views.get(name);
    if (known && isDeepStrictEqual(inputs, known.inputs)) return known.view as View;
    const view = create();
    view.add(this.sumWaiting(catalogue));
    views.set(name, { inputs, view });
    return view;
  }

  /** Returns everything that waits for a round with this catalogue, including the pairs that it does not list. */
  sumWaiting(catalogue?: Catalogue): SignalTotals {
    const rows = this.groupWaiting();
    const hash = catalogue && rows.length > 0 ? hashCatalogue(catalogue) : undefined;
    // The bounds of a row without listed pairs must not withhold the values of later signals.
    return addTotals(rows.map((row) => (row.unlistedIn === hash ? { ...row, bounds: {} } : row)));
  }

  /**
   * Lists the totals that a round has claimed, or the waiting ones.
   * @param boundariesMs rows are combined only if none of these times separates their arrivals
   */
  listBatches(roundKey: string | null, boundariesMs: readonly number[]): SignalGroup[] {
    if (roundKey !== null) return this.readAll(roundKey);
    if (!isDeepStrictEqual(boundariesMs, this.summary.boundariesMs)) this.summary = new SignalSummary(boundariesMs);
    return this.groupWaiting();
  }

  countByKey(): [key: string, requests: number][] {
    return Object.entries(this.sumWaiting().pairs).map(([key, { requests = 0 }]) => [key, requests]);
  }

  /**
   * Returns true if a round with this catalogue uses signals instead of observations. This depends only on when
   * signals arrived, and never on their pairs.
   */
  hasData(catalogue: Catalogue): boolean {
    const rows = this.read();
    const hash = rows.length > 0 && hashCatalogue(catalogue);
    return rows.some((row) => row.unlistedIn !== hash);
  }

  /** Claims the listed pairs for a round, and retains the others. Requires {@link hasData}. */
  take(roundKey: string, catalogue: Catalogue, report: SignalReport, nowMs: number): void {
    const hash = hashCatalogue(catalogue);
    const rows = this.read();
    this.delete(rows);
    const listed = listMatchingKeys(rows, catalogue);
    const offered = merge(rows.filter((row) => row.unlistedIn !== hash));
    this.insert({ ...offered, ...selectPairs(offered, listed, true) }, { taken_by: roundKey });
    this.records.putRound(roundKey, report, nowMs);

    const stepMs = Math.ceil(this.scope.retentionMs / RETENTION_STEPS);
    const getSinceMs = (row: Row): number => row.sinceMs ?? nowMs - (nowMs % stepMs);
    for (const sinceMs of new Set(rows.map(getSinceMs))) {
      const batch = merge(rows.filter((row) => getSinceMs(row) === sinceMs));
      const unlisted = selectPairs(batch, listed, false);
      // An empty row is also stored, because otherwise one request could decide the result of `hasData`.
      this.insert({ ...batch, ...unlisted }, { unlisted_in: hash, since_ms: sinceMs });
    }
  }

  /** Returns the totals of the signals that have arrived since `startMs`, if any, and the number of earlier requests. */
  sumPeriod(startMs: number): { totals: SignalTotals | undefined; earlier: number } {
    const rows = this.read();
    const current = rows.filter((row) => isInPeriod(row, startMs));
    return {
      totals: current.length > 0 ? addTotals(current) : undefined,
      earlier: countRequests(rows) - countRequests(current),
    };
  }

  /** Claims every waiting row for a round with a period. */
  takeAll(roundKey: string): void {
    this.change('UPDATE local_signal SET taken_by = ? WHERE taken_by IS NULL', roundKey);
  }

  remove(roundKey: string): void {
    this.change('DELETE FROM local_signal WHERE taken_by = ?', roundKey);
  }

  /** Returns a round's totals to the waiting state. */
  requeue(roundKey: string): void {
    if (this.readAll(roundKey).length === 0) return;
    this.records.remove(roundKey);
    this.change('UPDATE local_signal SET taken_by = NULL WHERE taken_by = ?', roundKey);
  }

  /** Renames the waiting pairs, and offers the unlisted ones to the next round again. */
  rename(rename: (key: string) => string): void {
    for (const row of this.read()) {
      this.delete([row]);
      const columns = { unlisted_in: row.unlistedIn && 'renamed', since_ms: row.sinceMs };
      this.insert({ ...row, ...addTotals([row], rename) }, columns);
    }
  }

  /** Deletes the waiting signals of the privacy unit `router`, and returns the number of their requests. */
  dropRouterSignals(nowMs: number): number {
    if (!this.database.get('SELECT 1 FROM local_signal WHERE is_per_request IS NOT 1 AND taken_by IS NULL')) return 0;
    const rows = this.readAll(null).filter((row) => !row.isPerRequest);
    this.delete(rows);
    this.records.count('discarded', countRequests(rows), nowMs);
    return countRequests(rows);
  }

  /**
   * Deletes the expired pairs, and the signals that were accepted for another cluster.
   * @returns the deleted requests that were waiting for a round
   */
  dropExpired(nowMs: number): [key: string, requests: number][] {
    const { periods } = this;
    const getSinceMs = (row: Row): number => row.sinceMs ?? (periods.terms && row.arrivedAtMs) ?? Infinity;
    const expired = this.readAll(null).filter(
      (row) => !this.isInScope(row) || getSinceMs(row) < nowMs - this.scope.retentionMs,
    );
    if (periods.terms) periods.countExpired({ retention: countRequests(expired) });
    this.delete(expired);
    this.records.correctFutureTimes(nowMs);
    this.records.count('discarded', countRequests(expired), nowMs);
    return expired
      .filter((row) => this.isInScope(row))
      .flatMap(({ pairs }) =>
        Object.entries(pairs).map(([key, { requests = 0 }]): [string, number] => [key, requests]),
      );
  }

  /** Deletes all signals after a restore. Any request before `nowMs` may have been published since the backup. */
  clear(nowMs: number): void {
    this.records.count('discarded', countRequests(this.read()), nowMs);
    this.change('DELETE FROM local_signal');
    this.previous = { endMs: nowMs };
    this.accepted.horizonMs = Math.max(this.accepted.horizonMs, nowMs);
  }

  private isInScope({ cluster, isPerRequest }: Row): boolean {
    return cluster === this.scope.cluster && isPerRequest;
  }

  private getCache(): WaitingCache {
    return (this.cache ??= { views: new Map() });
  }

  /** Reads only the rows that the summary lacks. The latest arrivals stay outside it, because a signal may absorb them. */
  private groupWaiting(): SignalGroup[] {
    if (this.database.inTransaction) return this.read();
    const rows = this.read(this.summary.lastId);
    const closed = 1 + rows.findLastIndex(({ arrivedAtMs }) => arrivedAtMs !== rows.at(-1)?.arrivedAtMs);
    for (const row of rows.slice(0, closed)) this.summary.add(row);
    return [...this.summary.listGroups(), ...rows.slice(closed)];
  }

  private read(afterId = 0): Row[] {
    return this.readAll(null, afterId).filter((row) => this.isInScope(row));
  }

  private readAll(takenBy: string | null, afterId = 0): Row[] {
    const rows = this.database.rows<Pick<Row, 'id' | 'unlistedIn' | 'sinceMs'> & { body: SqlValue; unit: number }>(
      `SELECT id, body, is_per_request AS unit, unlisted_in AS unlistedIn, since_ms AS sinceMs FROM local_signal
       WHERE taken_by IS ? AND id > ? ORDER BY id`,
      takenBy,
      afterId,
    );
    return rows.map(({ body, unit, ...row }) => {
      const isPerRequest = unit === 1;
      return { ...parseBody(this.sealed.open(body, 'local_signal', row.id), isPerRequest), ...row, isPerRequest };
    });
  }

  /** Returns the new row's id. */
  private insert({ pairs, bounds, endMs, arrivedAtMs }: SignalBatch, columns: Record<string, SqlValue> = {}): number {
    const { cluster } = this.scope;
    const id = nextId(this.database, 'local_signal');
    const body = this.sealed.seal(JSON.stringify({ cluster, pairs, bounds, endMs, arrivedAtMs }), 'local_signal', id);
    this.revision += 1;
    this.cache = undefined;
    this.database.insert('local_signal', { id, body, is_per_request: 1, ...columns });
    return id;
  }

  private change(sql: string, ...values: SqlValue[]): void {
    this.revision += 1;
    this.cache = undefined;
    this.summary = new SignalSummary(this.summary.boundariesMs);
    this.database.run(sql, ...values);
  }

  private delete(rows: readonly Row[]): void {
    const { summary } = this;
    for (const { id } of rows) this.change('DELETE FROM local_signal WHERE id = ?', id);
    if (rows.every(({ id }) => id > summary.lastId)) this.summary = summary;
  }
}
