/** Builds the rows of a batch's new requests, and inserts them together, because each SQL statement is expensive. */
import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { type IncomingRow, type ReportedRow } from '@secagg/gateway-formats/rows';
import { addOutputTokens, readAnswerLength } from '@secagg/gateway-formats/token-usage';
import { type AddedRequest } from '@secagg/node-feature/worker';
import { type RewardObservation } from '@secagg/schema';
import { type KnownNames } from '../../store/observations/links/known-names';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type StoredRow } from '../../store/observations/rows/observations';
import { type UnsampledRequest } from '../../store/observations/rows/unsampled-requests';
import { isRouted, type RequestFate } from './row-fate';

export class RowBatch {
  /** The names under which earlier reports, and those of this batch, have identified their requests. */
  readonly names: KnownNames;
  /** The rows of listed keys that this batch has stored. */
  readonly sampled: StoredRow[] = [];
  /** The id of the batch's first row. */
  readonly firstId: number;
  private unwritten: (StoredRow | UnsampledRequest | null)[] = [];
  private unannounced: AddedRequest[] = [];
  private readonly callerHashes = new Map<string, string>();
  /** The id that the next entry of `unwritten` will receive. */
  private nextId: number;

  /** Forgets the oldest requests to make space for the batch, and looks up the names of all its reports. */
  constructor(
    private readonly tables: Pick<ObservationTables, 'features' | 'observations' | 'requests' | 'tally'>,
    rows: readonly IncomingRow[],
    readonly nowMs: number,
  ) {
    this.firstId = tables.observations.nextId;
    this.nextId = this.firstId;
    tables.requests.forgetOldest(this.nextId, rows.length);
    this.names = tables.requests.reports(rows.flatMap((row) => (row.kind === 'observation' && row.ids) || []));
  }

  /** Queues what the node retains of a new request. The features learn of every request, whatever its fate. */
  add(row: ReportedRow, key: string, fate: RequestFate): void {
    const { ids, call } = row;
    const observation = this.joinEarlyScore(row, fate);
    const caller = this.hashCaller(call?.caller ?? observation.requester);
    this.unannounced.push({ id: ids && this.nextId, key, caller, observation, outputTokens: readAnswerLength(call) });

    if (fate.kind === 'stored') {
      // Only a request with ids can receive a score, which is what needs the caller.
      const stored = this.tables.observations.buildRow(
        addOutputTokens(observation, call),
        fate.draw,
        fate.served,
        ids ? caller : null,
      );
      this.sampled.push(stored);
      this.tables.tally.addStored(this.nextId, stored);
      this.queue(row, stored);
      return;
    }

    if (fate.kind === 'excluded') this.tables.tally.addDiscarded(fate.reason, key);
    else this.tables.tally.addDiscarded('unsampled', fate.sampleKey);
    if (ids) {
      // A later report or score must still find the request.
      this.queue(row, { key, quality: observation.quality, caller, isExcluded: staysExcluded(row, fate) });
    } else if (fate.kind === 'sampled_out') {
      // Ids measure `maxRememberedRequests`, so the time of an eviction must not decide whether a report uses one.
      this.queue(row, null);
    }
  }

  /** Queues a call that does not count, so that its further reports are duplicates. */
  addPlaceholder(ids: RequestIds, key: string): void {
    this.queue({ ids }, { key, quality: undefined, caller: null, isExcluded: true });
  }

  /** Inserts the queued rows and their names, in the caller's transaction. */
  write(): void {
    const { nowMs, unwritten, unannounced } = this;
    this.unwritten = [];
    this.unannounced = [];
    if (unwritten.length > 0) this.tables.observations.add(unwritten, nowMs);
    // Features must know a request before it is scored or withdrawn, and writing the names can do both.
    if (unannounced.length > 0) this.tables.features.notify({ kind: 'added', requests: unannounced, nowMs });
    this.names.write(nowMs);
  }

  private queue({ ids }: Pick<ReportedRow, 'ids'>, row: StoredRow | UnsampledRequest | null): void {
    this.unwritten.push(row);
    if (ids) this.names.put(ids, this.nextId);
    this.nextId += 1;
  }

  /** Adds the score that arrived before its request. The report's own score takes precedence. */
  private joinEarlyScore({ ids, observation }: ReportedRow, fate: RequestFate): RewardObservation {
    const quality = ids && this.tables.requests.takeScore(ids, this.names, fate.kind === 'stored');
    return quality === undefined ? observation : { quality, ...observation };
  }

  private hashCaller(caller: string | undefined): string | null {
    if (caller === undefined) return null;
    const hash = this.callerHashes.get(caller) ?? this.tables.observations.hash(caller);
    this.callerHashes.set(caller, hash);
    return hash;
  }
}

/**
 * Returns true if a later report may not bring the request into a round, as a comparison would. A request that only
 * lacked space remains eligible, because other requests must not decide whether it is drawn.
 */
const staysExcluded = (row: ReportedRow, fate: RequestFate): boolean => isRouted(row) || fate.kind === 'excluded';
