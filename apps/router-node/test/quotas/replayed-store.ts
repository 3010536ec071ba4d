/**
 * Replays a history through the node's intake, store, retention and selection, with the draws and times that it names.
 * Each replay is one transaction that is rolled back, because durability has no effect on the selection.
 */
import { hash } from 'node:crypto';
import { type AliasRules } from '@secagg/gateway-formats/aliases';
import { type IncomingRow } from '@secagg/gateway-formats/rows';
import { Database } from '@secagg/journal/sqlite';
import { type FieldSpec, type RoundConfig, SecaggError } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listSignedKeys, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { evictClaimSurplus } from '../../src/store/observations/claims/claim-surplus';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { deleteExpiredChunk, releaseExpiredRows } from '../../src/store/observations/expiry';
import { type ObservationTables, openObservationTables } from '../../src/store/observations/observation-tables';
import { RowAdder } from '../../src/worker/ingest/row-adder';
import { applyCarrying } from '../../src/worker/rounds/carry-totals';
import { chooseData, type ChosenData } from '../../src/worker/rounds/choose-data';
import { RowSum } from '../../src/worker/rounds/sum-rows';

export interface Report {
  /** Identifies the request. A neighbouring history lacks all reports of one request. */
  readonly tag: number;
  readonly row: IncomingRow;
  /** Absent if the report cannot describe a new request. */
  readonly draw?: number;
}

/** The part of a pair that the committee opens. `requests` also opens the count that decides on quality. */
export type Opening = 'presence' | 'requests' | 'all';

interface Settlement {
  readonly outcome: ClaimOutcome;
  /** Defaults to the latest round. */
  readonly round?: number;
  /** Has an entry for each key. By default, the round reveals everything. */
  readonly openings?: readonly Opening[];
}

export type StoreEvent =
  | { readonly kind: 'reports'; readonly reports: readonly Report[] }
  | { readonly kind: 'expire'; readonly beforeMs: number; readonly onlyIds?: true }
  | { readonly kind: 'policy'; readonly models: readonly string[] }
  | { readonly kind: 'restart'; readonly aliases?: Readonly<Record<string, string>>; readonly maxObservations?: number }
  | { readonly kind: 'claim'; readonly startMs?: number; readonly carried?: Carried }
  | ({ readonly kind: 'settle' } & Settlement);

export interface History {
  readonly models: readonly string[];
  readonly requestsPerPair: number;
  readonly maxScores?: number;
  /** Signs carried totals. Several rounds can then await their outcomes, and those that never settle are public. */
  readonly carry?: boolean;
  readonly settings: {
    readonly maxObservations: number;
    readonly maxRequestsPerRound?: number;
    readonly maxRememberedRequests?: number;
    readonly scoresPerPair?: number;
    readonly requestsPerRequester?: number;
  };
  /** The index of an event is its time. */
  readonly events: readonly StoreEvent[];
}

export interface PublishedRound {
  readonly vector: Float64Array;
  /** The `tokens` of the counted rows, by which a test identifies them. */
  readonly rows: readonly number[];
  readonly config: RoundConfig;
  readonly warnings: readonly string[];
}

/** The parts of the design that a control leaves out. */
export interface Variant {
  /** Omits the presence of each measure from the norm. */
  readonly hasFreeCounts?: boolean;
  readonly hasSharedStore?: boolean;
  readonly hasOldNoise?: boolean;
  /** Limits the scores, but retains the weights of a layout without that limit. */
  readonly hasOldScoreWeight?: boolean;
  readonly getNorm?: (fields: readonly FieldSpec[]) => number;
}

const ROLLBACK = new Error('the replay is complete');
const hashName = (text: string): string => hash('sha256', text, 'base64url');

export class ReplayedStore {
  private readonly database: Database;
  private readonly spies: jest.SpyInstance[] = [];
  private tables!: ObservationTables;
  private adder!: RowAdder;
  private history!: History;
  private variant: Variant = {};
  private models: readonly string[] = [];
  private draws: number[] = [];
  private counted: number[] = [];
  private nowMs = 0;
  private claimed: PublishedRound[] = [];
  private published: PublishedRound[] = [];

  constructor(private readonly dataDir: string) {
    this.database = openObservationTables({ dataDir, hash: hashName }).shared.database;
    const { add } = RowSum.prototype as { add: (this: RowSum, ...args: Parameters<RowSum['add']>) => void };
    const record = (tokens: number | undefined): number => this.counted.push(tokens ?? NaN);
    this.spies.push(
      // A restart discards all state in memory, but stays in the replay's transaction.
      jest.spyOn(Database, 'open').mockReturnValue(this.database),
      // Each replay opens new tables, which the shared database must not retain.
      jest.spyOn(this.database, 'trackMemory').mockReturnValue(),
      jest.spyOn(RowSum.prototype, 'add').mockImplementation(function (this: RowSum, observations) {
        const rows = [...observations];
        for (const { tokens } of rows) record(tokens);
        add.call(this, rows);
      }),
    );
  }

  close(): void {
    for (const spy of this.spies) spy.mockRestore();
    this.database.close();
  }

  /** @param absent the tag of the request to leave out */
  replay(history: History, absent?: number, variant: Variant = {}): PublishedRound[] {
    Object.assign(this, { history, variant, claimed: [], published: [], nowMs: 0 });
    for (const spy of this.spies) spy.mockClear();
    try {
      this.database.transaction(() => {
        this.open();
        this.sign(history.models);
        for (const event of history.events) {
          this.apply(event, absent);
          this.nowMs += 1;
        }
        throw ROLLBACK;
      });
    } catch (error) {
      if (error !== ROLLBACK) throw error;
    }
    return history.carry ? [...this.published, ...this.claimed] : this.published;
  }

  private apply(event: StoreEvent, absent: number | undefined): void {
    if (event.kind === 'reports') {
      const reports = event.reports.filter(({ tag }) => tag !== absent);
      this.draws = reports.flatMap(({ draw }) => draw ?? []);
      if (reports.length > 0) this.adder.add(reports.map(({ row }) => row));
      return;
    }
    if (event.kind === 'expire') this.expire(event.beforeMs, event.onlyIds);
    if (event.kind === 'policy') this.sign(event.models);
    if (event.kind === 'restart') this.open(event.maxObservations, event.aliases);
    if (event.kind === 'claim') this.claim(event.startMs, event.carried);
    if (event.kind === 'settle') this.settle(event);
    this.adder.sample.reset();
  }

  private open(maxObservations = this.history.settings.maxObservations, models?: AliasRules['models']): void {
    const now = (): number => this.nowMs;
    const draw = (): number => this.draws.shift() ?? NaN;
    const { dataDir } = this;
    this.tables = openObservationTables({
      ...this.history.settings,
      maxObservations,
      dataDir,
      hash: hashName,
      draw,
      now,
    });
    this.adder = new RowAdder(this.tables, now);
    const renaming = models && this.tables.renaming({ models, tasks: {} });
    while (renaming && !(this.tables.claims.assignNextChunk() && renaming.step()));
  }

  private createLayout(quotas: boolean) {
    const { requestsPerPair: maxRequests, carry } = this.history;
    const maxScores = this.variant.hasOldScoreWeight ? undefined : this.history.maxScores;
    const pairs = {
      models: this.models,
      maxRequests,
      minimum: { routers: 3, requests: maxRequests, measures: { speed: carry ? maxRequests : 1 } },
      carry,
      quotas,
      maxScores,
    };
    return createSignedLayout({ measures: ['success', 'quality', 'latency', 'cost', 'speed'], pairs });
  }

  private sign(models: readonly string[]): void {
    this.models = models;
    this.tables.sample.setSignedPairs(this.createLayout(!this.variant.hasSharedStore).pairs);
  }

  private expire(beforeMs: number, onlyIds = false): void {
    const { maxRememberedRequests = Infinity } = this.history.settings;
    const [observationRetentionHours, requestWindowHours] = onlyIds ? [168, 0] : [0, 24];
    const retention = { observationRetentionHours, requestWindowHours, maxRememberedRequests };
    releaseExpiredRows(this.tables, retention, beforeMs);
    while (!deleteExpiredChunk(this.tables, retention, beforeMs).isDone);
  }

  private claim(startMs: number | undefined, carried: Carried | undefined): void {
    if (!this.history.carry) this.settle({ outcome: 'unused' });
    const { requestsPerPair, maxScores, settings } = this.history;
    const signed = this.createLayout(!this.variant.hasOldNoise);
    const keys = listSignedKeys(signed.pairs!);
    const layout = {
      keys,
      input: 'requests',
      fields: buildSignedFields(signed).map((field) =>
        this.variant.hasOldScoreWeight && field.name === 'quality_samples'
          ? { ...field, max_scores: maxScores }
          : field,
      ),
      pair_minimum: signed.pairs!.minimum,
      max_requests_per_pair: requestsPerPair,
      max_requests_per_router: sumPairLimits(keys, requestsPerPair),
    };
    const bare = { ...signed, pairs: { ...signed.pairs!, minimum: { routers: 3, requests: requestsPerPair } } };
    const charged = this.variant.hasFreeCounts ? buildSignedFields(bare) : layout.fields;
    const privacy = { unit: 'request', clip_norm: this.variant.getNorm?.(charged) ?? requestNorm({ fields: charged }) };
    // A retry has another number, so that it finds only the places that an abort has really returned.
    const times = { round: this.nowMs + 1, round_time_ms: this.nowMs, start_ms: startMs };
    const config = { cluster: 'c', ...times, layout, privacy, carried } as RoundConfig;
    const { maxRequestsPerRound = Infinity, requestsPerRequester = Number.MAX_SAFE_INTEGER, scoresPerPair } = settings;
    const rules = { maxRequests: maxRequestsPerRound, requestsPerRequester, scoresPerPair, nowMs: this.nowMs };
    this.counted = [];
    const data = takeAndRead(chooseData(this.tables, { config }, rules), getRoundKey(config));
    const { vector, warnings = [] } = data;
    Array.from(evictClaimSurplus(this.tables));
    // Half of the claims remain unassigned, as after a crash.
    if (this.nowMs % 2 === 0 || this.variant.hasSharedStore) while (!this.tables.claims.assignNextChunk());
    this.claimed.push({ vector, rows: this.counted, config, warnings: warnings.map(({ reason }) => reason) });
    try {
      applyCarrying(
        this.tables.carried,
        { config: settings, identity: { id: 'node' } } as never,
        config,
        data,
        this.nowMs,
      );
    } catch (error) {
      if (!(error instanceof SecaggError && error.details.check === 'carry.totals')) throw error;
      this.settle({ outcome: 'unused' });
    }
  }

  private settle({ outcome, round, openings }: Settlement): void {
    const claimed = this.claimed.findLast(({ config }) => round === undefined || config.round === round);
    if (!claimed) return;
    const { config, vector } = claimed;
    const { layout } = config;
    const findOpening = (i: number): [Opening, FieldSpec] => [
      openings?.[Math.floor(i / layout.fields.length)] ?? 'all',
      layout.fields[i % layout.fields.length],
    ];
    const published = { layout, sums: vector.map((_, i) => Number(isPublished(...findOpening(i)))) };
    const beforeRelease = (): void => this.tables.carried.settle(getRoundKey(config), outcome, published);
    while (!this.tables.claims.settleNextChunk(getRoundKey(config), outcome, { beforeRelease }));
    this.adder.sample.reset();
    if (outcome === 'unused') this.tables.sample.sampler.reviewReturnedRows();
    const revealed = vector.map((units, i) => (isRevealed(...findOpening(i)) ? units : 0));
    if (outcome !== 'unused') this.published.push({ ...claimed, vector: revealed });
    this.claimed = this.claimed.filter((other) => other !== claimed);
  }
}

const getRoundKey = ({ cluster, round }: RoundConfig): string => `${cluster}/${round}`;

const isPublished = (opening: Opening, { name }: FieldSpec): boolean =>
  opening === 'all' || (opening === 'requests' && !name.startsWith('quality'));

/** The coordinator and the committee also see the count that has left a value closed. */
const isRevealed = (opening: Opening, field: FieldSpec): boolean =>
  isPublished(opening, field) ||
  field.name === 'presence' ||
  (opening === 'requests' && (field.as_presence ?? field.name === 'quality_presence'));

function takeAndRead(data: ChosenData, roundKey: string): ChosenData {
  data.take(roundKey);
  const steps = data.read?.(roundKey, data);
  if (!steps) return data;
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

export interface Difference {
  /** The number of pairs that differ, in all rounds together. */
  readonly pairs: number;
  /** The most counted rows that one side has and the other lacks. */
  readonly rows: number;
  /** The true rho, divided by the rho that the ledger charges for one round. */
  readonly factor: number;
}

export function compareRounds(first: readonly PublishedRound[], second: readonly PublishedRound[]): Difference {
  const pairs = new Set<string>();
  let factor = 0;
  first.forEach(({ vector, config: { layout, privacy } }, round) => {
    vector.forEach((units, i) => {
      const distance = units - second[round].vector[i];
      if (distance !== 0) pairs.add(`${round} ${Math.floor(i / layout.fields.length)}`);
      factor += (distance / privacy.clip_norm) ** 2;
    });
  });
  const [a, b] = [first, second].map((rounds) => new Set(rounds.flatMap(({ rows }) => rows)));
  const countMissing = (from: Set<number>, other: Set<number>): number =>
    [...from].filter((row) => !other.has(row)).length;
  return { pairs: pairs.size, rows: Math.max(countMissing(a, b), countMissing(b, a)), factor };
}

export const isOneExchange = ({ pairs, rows, factor }: Difference): boolean => pairs <= 1 && rows <= 1 && factor <= 1;
