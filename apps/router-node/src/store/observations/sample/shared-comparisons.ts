/**
 * Replaces the ordinary row of a drawn request with a row of a watched pair. That row receives its place when the
 * report arrives, and counts as zero until it has a verdict, so that the outcome of a comparison never decides whether
 * another row counts.
 *
 * A draw for a pair that the fleet does not watch is dropped. Redistributing such draws would let the fleet's operator
 * concentrate them on the most expensive pair.
 */
import { toRequesterId } from '@secagg/gateway-formats/fields';
import { type ReportedRow, type Row } from '@secagg/gateway-formats/rows';
import { type Database } from '@secagg/journal/sqlite';
import { type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type AdmittedDraw, type PairDraws, type RawReport } from '@secagg/node-feature/worker';
import { type Draw, drawPair, type DrawRules } from '@secagg/node-feature/pair-draw/draw';
import * as draws from '@secagg/node-feature/pair-draw/ledger';
import { splitSignalKey } from '@secagg/schema';
import { drawUniform } from '../../../secrets/secret-random';
import { IS_COMPARISON, MIN_COMPARISON_DRAW } from './draws';
import { type ObservationTable } from '../rows/observations';
import { type ReportedRequests } from '../links/reported-requests';
import { type ExcludedRequests } from './excluded-requests';

type IdentifiedRow = ReportedRow & Required<Pick<ReportedRow, 'ids'>>;

/** Gateway keys share 4,096 counters by a secret hash, so that the ledger stays small with any number of keys. */
const CALLER_HASH_LENGTH = 2;

export class SharedComparisons implements PairDraws {
  /** The eligible reports in progress, with the draw of those that the coin selected. */
  private readonly eligible = new WeakMap<Row, Draw | undefined>();
  private readonly admitted = new WeakMap<Row, AdmittedDraw>();
  /** The rows that the latest transaction has admitted. After a rollback, other rows receive their ids. */
  private lastAdmitted: Row[] = [];

  /** @param rules undefined unless the owner has opted in */
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    private readonly tables: { observations: ObservationTable; requests: ReportedRequests; excluded: ExcludedRequests },
    private readonly rules: DrawRules | undefined,
    private readonly now: () => number = Date.now,
  ) {
    database.trackMemory(() => {
      this.lastAdmitted = [];
      return () => this.lastAdmitted.forEach((row) => this.admitted.delete(row));
    });
  }

  /** Tosses the coin while the prompt is available. Only the coin of a call's first stored report counts. */
  read({ source, value, row }: RawReport): void {
    if (!this.rules || source !== 'litellm' || row.kind !== 'observation') return;
    if (!row.ids || row.observation.ranking_id !== undefined) return;
    const draw = drawPair(value, this.rules, drawUniform);
    if (draw !== 'ineligible') this.eligible.set(row, draw === 'not_drawn' ? undefined : draw);
  }

  /**
   * Carries out the draws of reports that were just added, in the same transaction, and returns their number.
   * @param laterAttempts reports whose coin is discarded, because their call has had one
   */
  admit(added: readonly Row[], laterAttempts: ReadonlySet<Row>): number {
    const { rules } = this;
    const rows = rules ? added.filter((row): row is IdentifiedRow => this.eligible.has(row)) : [];
    if (!rules || rows.length === 0) return 0;
    const { observations, requests, excluded } = this.tables;
    const ledger = this.load();
    const nowMs = this.now();
    const before = ledger.drawn;
    for (const [row, request] of requests.selectOnce(rows, 'eligible', nowMs)) {
      if (laterAttempts.has(row)) continue;
      const draw = this.eligible.get(row);
      const caller = observations
        .hash(`gateway key ${toRequesterId(row.call?.caller) ?? ''}`)
        .slice(0, CALLER_HASH_LENGTH);
      const key = draws.countEligible(ledger, rules, { caller, pair: draw?.pair }, nowMs);
      if (!draw || key === undefined || !excluded.replace(request, observations.nextId)) continue;
      const empty = { ...splitSignalKey(key), success: true, latency_s: 0, requester: row.observation.requester };
      const id = observations.add([observations.buildRow(empty, MIN_COMPARISON_DRAW + observations.draw())], nowMs);
      this.admitted.set(row, { ...draw, id });
      this.lastAdmitted.push(row);
      ledger.drawn += 1;
    }
    this.save(ledger);
    return ledger.drawn - before;
  }

  find(row: Row): AdmittedDraw | undefined {
    return this.admitted.get(row);
  }

  settle(id: number, outcome: draws.DrawOutcome): void {
    this.update((ledger) => {
      const failure = 'quality' in outcome ? this.storeVerdict(id, outcome.quality) : undefined;
      draws.addOutcome(ledger, failure ? { failure, usd: outcome.usd } : outcome);
    });
  }

  resume(maxUsd: number): void {
    this.update((ledger) => draws.resumeLedger(ledger, maxUsd));
  }

  /** Records a verified round, in the transaction of its claim or, with periods, of its publication. */
  learnRound(round: draws.RoundFacts): void {
    this.save({ ...this.load(), round });
  }

  describe(): ReturnType<PairDraws['describe']> {
    return { ...this.load(), contributed: this.database.get('SELECT comparisons FROM state')?.[0] as number };
  }

  private storeVerdict(id: number, quality: number): 'late' | 'withdrawn' | undefined {
    if (this.tables.excluded.precedesClaim(id)) return 'late';
    if (!this.database.get(`SELECT 1 FROM observation WHERE id = ? AND ${IS_COMPARISON}`, id)) return 'withdrawn';
    this.tables.observations.score(id, quality);
    return undefined;
  }

  private update(change: (ledger: draws.DrawLedger) => void): void {
    this.database.transaction(() => {
      const ledger = this.load();
      change(ledger);
      this.save(ledger);
    });
  }

  private load(): draws.DrawLedger {
    const row = this.database.get('SELECT body FROM shared_comparisons');
    const stored = row && (JSON.parse(this.sealed.open(row[0], 'shared_comparisons', 1)) as draws.DrawLedger);
    return draws.startDay(stored ?? draws.createLedger(), this.now());
  }

  private save(ledger: draws.DrawLedger): void {
    const body = this.sealed.seal(JSON.stringify(ledger), 'shared_comparisons', 1);
    this.database.run('INSERT OR REPLACE INTO shared_comparisons (id, body) VALUES (1, ?)', body);
  }
}
