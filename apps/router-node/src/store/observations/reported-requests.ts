/** Remembers which requests were reported, so that each counts once and scores can be joined to it. */
import { createHash, hash as digestOf } from 'node:crypto';
import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { SecaggError } from '@secagg/schema';
import { type ObservationRow, type ObservationTable } from './observations';
import { type RoutedRequests } from './routed-requests';
import { type RequesterHash } from './row-seal';
import { type WorkerFeatures } from './worker-features';

/** A score waits for its request until this many later scores have had to wait. */
const MAX_WAITING_SCORES = 100_000;
const CHUNK = 1000;

export class ReportedRequests {
  private mayHaveWaitingScores = false;
  /** Whether some names are stored in the format of earlier releases. */
  private hasOld = false;

  constructor(
    private readonly database: Database,
    private readonly observations: ObservationTable,
    private readonly hash: RequesterHash,
    private readonly sealed: RowSeal,
    private readonly routed: Pick<RoutedRequests, 'merge'>,
    private readonly features: WorkerFeatures,
  ) {
    this.recount();
  }

  /** Looks up the names of a batch of reports. */
  reports(all: readonly RequestIds[]): Reports {
    return this.known(all.flatMap(namesToLookUp));
  }

  /** Returns the stored reports that were never selected for `purpose` before, each with the id of its request. */
  selectOnce<T extends { readonly ids: RequestIds }>(
    rows: readonly T[],
    purpose: string,
    nowMs: number,
  ): [T, number][] {
    const reports = this.known(rows.flatMap(({ ids }) => [ids.own, `${purpose}-${ids.own}`]));
    const selected = rows.flatMap((row): [T, number][] => {
      const [id, own] = [reports.first([row.ids.own]), `${purpose}-${row.ids.own}`];
      if (id === undefined || reports.first([own]) !== undefined) return [];
      reports.put({ own, others: [], scoredAs: [] }, id);
      return [[row, id]];
    });
    reports.write(nowMs);
    return selected;
  }

  move(from: number, to: number): void {
    this.database.run('UPDATE reported_request SET observation = ? WHERE observation = ?', to, from);
    this.features.notify({ kind: 'moved', from, to });
  }

  /** Removes and returns the score that arrived before its request, if there is one. */
  takeScore({ own, others, scoredAs }: RequestIds): number | undefined {
    if (!this.mayHaveWaitingScores) return undefined;
    let quality: number | undefined;
    for (const name of [own, ...others, ...scoredAs]) {
      const row = this.database.get(
        'SELECT id, body FROM waiting_score WHERE request = ?',
        hashedName(this.hash, name),
      );
      if (!row) continue;
      const [id, body] = row as [number, string | Uint8Array];
      quality ??= Number(this.sealed.open(body, 'waiting_score', id));
      this.database.run('DELETE FROM waiting_score WHERE id = ?', id);
    }
    return quality;
  }

  /** Joins a score to its request, or stores it under the first of its names until the request arrives. */
  score(names: readonly string[], quality: number, nowMs: number): 'accepted' | 'taken' {
    const observation = this.known(names).first(names);
    if (observation !== undefined) return this.join(observation, quality);
    const request = hashedName(this.hash, names[0]);
    const id = nextId(this.database, 'waiting_score');
    // A new score replaces any earlier score for the same request.
    this.database.run('DELETE FROM waiting_score WHERE request = ?', request);
    // Evict by id and not by the table's size, so that whether a score is retained never depends on what happened to
    // another score.
    this.database.run('DELETE FROM waiting_score WHERE id <= ?', id - MAX_WAITING_SCORES);
    const body = this.sealed.seal(String(quality), 'waiting_score', id);
    this.database.insert('waiting_score', { id, request, body, at_ms: nowMs });
    this.mayHaveWaitingScores = true;
    return 'accepted';
  }

  /** Deletes some of the entries that arrived before `beforeMs`. @returns whether none remain */
  dropSomeOlder(beforeMs: number): boolean {
    const gone = ['reported_request', 'waiting_score'].map((table) => {
      const key = table === 'waiting_score' ? 'id' : 'request';
      return this.database.run(
        `DELETE FROM ${table} WHERE ${key} IN (SELECT ${key} FROM ${table} WHERE at_ms < ? LIMIT ?)`,
        beforeMs,
        CHUNK,
      );
    });
    this.recount();
    return gone.every((count) => count < CHUNK);
  }

  /** Forgets some of the ids of requests whose observation id is below `beforeId`. @returns whether none remain */
  dropSomeBefore(beforeId: number): boolean {
    const sql =
      'DELETE FROM reported_request WHERE request IN (SELECT request FROM reported_request WHERE observation < ? LIMIT ?)';
    return this.database.run(sql, beforeId, CHUNK) < CHUNK;
  }

  recount(): void {
    this.mayHaveWaitingScores = this.database.get('SELECT 1 FROM waiting_score LIMIT 1') !== undefined;
    this.hasOld = this.database.get('SELECT 1 FROM reported_request WHERE request < ? LIMIT 1', MARK) !== undefined;
  }

  /** Looks up names with one statement. */
  known(names: readonly string[]): Reports {
    return new Reports(this.database, this.hash, this.hasOld, names, (duplicate) => this.absorb(duplicate));
  }

  private join(observation: number, quality: number): 'accepted' | 'taken' {
    const request = this.observations.score(observation, quality);
    this.features.notify({ kind: 'scored', id: observation, quality, request });
    return request ? 'accepted' : 'taken';
  }

  /** Withdraws the surplus observations of a call, and passes any score on to the observation that remains. */
  private absorb({ ids, kept, surplus, quality: reported }: Duplicate): void {
    let inherited: number | undefined;
    for (const id of surplus) {
      this.routed.merge(id, kept);
      this.move(id, kept);
      const sampled = this.observations.withdraw(id);
      const request = sampled
        ? { ...sampled, before: sampled.observation.quality }
        : this.observations.unsampled.withdraw(id);
      if (request) this.features.notify({ kind: 'withdrawn', request, observation: sampled?.observation });
      inherited = request?.before ?? inherited;
    }
    const waiting = this.takeScore(ids);
    const quality = reported ?? waiting ?? inherited;
    if (quality !== undefined) this.join(kept, quality);
  }
}

/** Hashes the name of a waiting score, or of a request that an earlier release stored. */
const hashedName = (hash: RequesterHash, name: string): string => hash(`request ${name}`);

/** The prefix of hashes in the current format. It sorts after every hash in the format of earlier releases. */
const MARK = '~';
/** Matches the time suffix of names whose id is unique only in combination with a time. */
const TIME = /[@~]\d+$/;

const namesToLookUp = ({ own, links = [] }: RequestIds): string[] => [
  own,
  ...links.flatMap(({ rivals, partners }) => [...rivals, ...partners]),
];

/** A further report of a call that already has an observation. */
interface Duplicate {
  readonly ids: RequestIds;
  readonly quality: number | undefined;
  /** The observation that stands for the call. */
  readonly kept: number;
  /** Other observations that this report shows to be the same call. */
  readonly surplus: readonly number[];
}

/** A batch of reports. One statement looks up all their names, and another stores them. */
class Reports {
  /** Maps each known name to its observation id. */
  private readonly known = new Map<string, number>();
  private readonly added = new Map<string, number>();
  private readonly mergedInto = new Map<number, number>();
  private readonly duplicates: Duplicate[] = [];
  private readonly idHashes = new Map<string, string>();

  constructor(
    private readonly database: Database,
    private readonly hash: RequesterHash,
    private readonly hasOld: boolean,
    names: readonly string[],
    private readonly absorb: (duplicate: Duplicate) => void,
  ) {
    this.lookUp(names);
  }

  /** Returns the observation of the first known name. */
  first(names: readonly string[]): number | undefined {
    let observation = this.known.get(names.find((name) => this.known.has(name)) ?? '');
    while (observation !== undefined && this.mergedInto.has(observation))
      observation = this.mergedInto.get(observation);
    return observation;
  }

  /**
   * Returns whether the call was reported before. If this report connects several observations, as the middle of three
   * nested spans can, `write` withdraws all but one.
   * @param quality the score that this report carries, which is passed on to the observation of the call
   */
  isAgain(ids: RequestIds, quality?: number): boolean {
    const earlier = this.first([ids.own]);
    if (earlier !== undefined) {
      this.addMissingNames(ids, earlier);
      return true;
    }
    const linked = this.linkedObservations(ids);
    if (linked.length === 0) return false;
    const [kept, ...surplus] = linked;
    for (const observation of surplus) this.mergedInto.set(observation, kept);
    this.put(ids, kept);
    this.duplicates.push({ ids, quality, kept, surplus });
    return true;
  }

  put({ own, others, links = [] }: RequestIds, observation: number): void {
    // The name of a link stays with the first report that had it.
    const free = links.map(({ name }) => name).filter((name) => !this.known.has(name));
    for (const name of [own, ...others, ...free]) {
      this.known.set(name, observation);
      this.added.set(name, observation);
    }
  }

  /** Must run after the observations are added, in the same transaction. */
  write(nowMs: number): void {
    if (this.added.size === 0) return;
    this.database.run(
      `INSERT INTO reported_request (request, observation, at_ms) SELECT key, value, ? FROM json_each(?) WHERE true
       ON CONFLICT (request) DO UPDATE SET observation = excluded.observation, at_ms = excluded.at_ms`,
      nowMs,
      // Build the JSON by hand: hashes need no escaping, and an object with hundreds of new keys is five times slower.
      `{${Array.from(this.added, ([name, observation]) => `"${this.hashOf(name)}":${observation}`).join()}}`,
    );
    this.added.clear();
    for (const duplicate of this.duplicates.splice(0)) this.absorb(duplicate);
  }

  private lookUp(names: readonly string[]): void {
    if (names.length === 0) return;
    const byHash = new Map(names.map((name) => [this.hashOf(name), name]));
    if (this.hasOld) for (const name of names) byHash.set(hashedName(this.hash, name), name);
    const found = this.database.all(
      'SELECT request, observation FROM reported_request WHERE request IN (SELECT value FROM json_each(?))',
      JSON.stringify([...byHash.keys()]),
    ) as [string, number][];
    for (const [hashed, observation] of found) this.known.set(byHash.get(hashed) as string, observation);
  }

  /** LiteLLM's log and the hook give a call the same id, but only the hook reports the ids that scores refer to. */
  private addMissingNames(ids: RequestIds, kept: number): void {
    const listMissing = (): string[] => ids.others.filter((name) => !this.known.has(name));
    this.lookUp(listMissing());
    const others = listMissing();
    if (others.length === 0) return;
    this.put({ ...ids, others, links: [] }, kept);
    this.duplicates.push({ ids, quality: undefined, kept, surplus: [] });
  }

  /** Returns the observations that these links connect to: the preferred one first, then the oldest. */
  private linkedObservations({ links = [] }: RequestIds): number[] {
    const observations = new Set<number>();
    let preferred: number | undefined;
    for (const { rivals, partners, isExact, isPreferred } of links) {
      const partner = this.first(rivals) === undefined ? this.first(partners) : undefined;
      if (partner === undefined) continue;
      observations.add(partner);
      if (isPreferred) preferred ??= partner;
      if (isExact) break;
    }
    return [...observations].sort((a, b) => Number(b === preferred) - Number(a === preferred) || a - b);
  }

  /**
   * Hashes a name. All names of one id share a prefix, so that they are adjacent in the index and do not each touch a
   * different disk page. The suffix is hashed with a part of the id's hash that is never stored.
   */
  private hashOf(name: string): string {
    const [idAt, time] = [name.indexOf(':') + 1, TIME.exec(name)?.[0] ?? ''];
    const id = name.slice(idAt, name.length - time.length);
    const hash = this.idHashes.get(id) ?? this.hash(`request id ${id}`);
    this.idHashes.set(id, hash);
    const rest = digestOf('sha256', `${hash.slice(6)}${name.slice(0, idAt)}${time}`, 'base64url');
    return `${MARK}${hash.slice(0, 6)}${rest.slice(0, 16)}`;
  }
}

interface Accepted {
  readonly accepted: number;
  /** The number of rows discarded because the catalogue lacks their keys and the quota for such rows is full. */
  readonly unlisted: number;
}

/** Batches that were accepted under an idempotency key. */
export class AcceptedBatches {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  /**
   * Returns the earlier result for the same batch, if there is one.
   * @throws SecaggError `duplicate` if the idempotency key was used for a different batch
   */
  find(idempotencyKey: string, rows: readonly ObservationRow[]): Accepted | undefined {
    const before = this.database.get(
      'SELECT digest, accepted, skipped FROM accepted_batch WHERE idempotency_key = ?',
      idempotencyKey,
    );
    if (!before) return undefined;
    const [digest, accepted, unlisted] = before as [Uint8Array, number, number];
    if (!this.computeDigest(rows).equals(digest))
      throw new SecaggError('duplicate', 'a different batch was already accepted under this idempotency key');
    return { accepted, unlisted };
  }

  /** Records a batch, in the transaction that adds its rows. */
  put(idempotencyKey: string, rows: readonly ObservationRow[], { accepted, unlisted }: Accepted, nowMs: number): void {
    const outcome = { digest: this.computeDigest(rows), accepted, skipped: unlisted };
    this.database.insert('accepted_batch', { idempotency_key: idempotencyKey, ...outcome, at_ms: nowMs });
  }

  dropOlder(beforeMs: number): void {
    this.database.run('DELETE FROM accepted_batch WHERE at_ms < ?', beforeMs);
  }

  private computeDigest(rows: readonly ObservationRow[]): Buffer {
    const text = JSON.stringify(rows.map(({ body, requester }) => (requester === null ? body : [body, requester])));
    return Buffer.from(this.sealed.keyedDigest(createHash('sha256').update(text).digest()));
  }
}
