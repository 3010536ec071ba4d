/**
 * Gives each signed pair a sample of its own, so that a request causes at most one exchange, within one pair
 * (docs/design/privacy-analysis.md, "Quotas"). Each sample consists of the places with the lowest secret draws (Cohen and
 * Kaplan, "Summarizing data using bottom-k sketches", PODC 2007).
 *
 * A round reads only those places, so the time at which the others are trimmed and evicted has no effect. That holds
 * because a place's rank never falls unless all higher places have been trimmed first.
 */
import { type PairQuota } from '@secagg/schema/internal/layout/quotas';
import { selectLowest } from '@secagg/schema/internal/layout/select-rows';
import { WATCHED_PAIR_QUOTA } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Discards } from './discards';
import { CHUNK, type ObservationTable } from '../rows/observations';
import { type PairBuckets } from './pair-buckets';
import { type Place, type PlaceGroup, type PlaceTable } from './place-table';
import { type Sampler, type StoredBatch } from './sampler';

/** A pair is trimmed once it exceeds its places by this fraction, because a trim reads all of them. */
const TRIM_SLACK = 1 / 8;
/**
 * Trimmed rows are evicted together once they reach this fraction of the other rows. Their ids are random, so an
 * eviction rewrites almost every page of the sample, however few rows it removes.
 */
const EVICTION_SLACK = 1 / 3;
/** One step of an eviction examines this many rows for each that it is meant to remove. */
const EXAMINED_PER_EVICTED = 4;
const ALL_IDS = { after: 0, until: Number.MAX_SAFE_INTEGER };

interface Tables {
  readonly observations: ObservationTable;
  readonly buckets: PairBuckets;
  readonly discards: Discards;
  readonly places: PlaceTable;
}

interface WaitingPair {
  /** The list that receives the pair's new places. */
  readonly list: number;
  /** The number of places that have not been trimmed. */
  ranked: number;
  /** A report with this draw or a higher one would rank behind all places of the pair. */
  threshold: number;
}

interface WaitingPlaces {
  readonly pairs: Map<string, WaitingPair>;
  ranked: number;
  trimmed: number;
  /** The id up to which the eviction in progress has come. */
  evictedUntil: number | undefined;
}

export interface PlacedRow extends Place {
  readonly key: string;
  readonly requester: string | null;
}

export class QuotaSampler implements Sampler {
  readonly nodeLimit = Infinity;
  readonly isFull = false;
  /** Undefined if the places have to be counted again. */
  private cached: WaitingPlaces | undefined;
  /** True if a claim may have rows that no longer match their pair. A restart or a policy creates a new sampler. */
  private hasUnreviewedClaims: boolean;

  /** Call this in a transaction, because it applies a change of the number of places. */
  constructor(
    private readonly tables: Tables,
    readonly quota: PairQuota,
  ) {
    // A change of the policy or the aliases first assigns all claims, so an unassigned claim has seen no such change.
    const unassigned = tables.observations.waiting.findUnassignedClaim()?.roundKey;
    this.hasUnreviewedClaims = tables.places.listGroups().some(({ claim }) => claim !== null && claim !== unassigned);
    const previous = tables.places.placesPerPair;
    if (previous === quota.places) return;
    if (previous !== undefined) this.trimAll(previous);
    tables.places.placesPerPair = quota.places;
  }

  get bucketLimit(): number {
    return this.quota.requests;
  }

  getLimits(pair: string): PairQuota {
    return isWatchKey(pair) ? WATCHED_PAIR_QUOTA : this.quota;
  }

  admits(key: string, draw: number): boolean {
    return draw < (this.cached?.pairs.get(this.tables.buckets.getBucket(key))?.threshold ?? Infinity);
  }

  addBatch({ firstId, rows }: StoredBatch): number {
    // Load the counts first. A later load would include this batch, which would then count twice.
    this.countWaiting();
    const idsByPair = this.groupByPair(firstId);
    const idsByList = new Map([...idsByPair].map(([pair, ids]) => [this.openPair(pair).list, ids]));
    if (idsByList.size > 0) this.tables.places.add(idsByList);
    for (const [pair, { length }] of idsByPair) this.countAdded(pair, length);
    return this.continueEviction(rows.length + CHUNK);
  }

  reviewReturnedRows(): void {
    if (this.hasUnreviewedClaims) this.reviewPairs();
  }

  /** Returns true if a claim has more spare places than reports alone leave in a sample. */
  isOversized(roundKey: string): boolean {
    let stored = 0;
    let needed = 0;
    for (const { pair, places } of this.tables.places.countClaimed(roundKey)) {
      stored += places;
      needed += Math.min(places, this.getLimits(pair).places);
    }
    return stored > (1 + TRIM_SLACK) * (1 + EVICTION_SLACK) * needed;
  }

  evictSpareRows(): void {
    this.trimAll(this.quota.places);
    this.tables.discards.evict(this.tables.places.deleteTrimmed(ALL_IDS));
  }

  release(beforeMs: number): void {
    const { places } = this.tables;
    if (!places.hasOlderThan(beforeMs)) return;
    this.trimAll(this.quota.places);
    places.deleteOlderThan(beforeMs);
  }

  /** A row cannot move to another pair, because one exchange in its old pair would then change two pairs. */
  reviewPairs(): void {
    const { observations, buckets, discards, places } = this.tables;
    const groups = places.listGroups();
    for (const group of groups.filter(({ claim }) => claim === null)) {
      const rows = observations.waiting.listByIds(places.listIds(group));
      const moved = rows.filter(({ key }) => buckets.getBucket(key) !== group.pair).map(({ id }) => id);
      discards.evict(moved, 'unlisted');
    }
    this.hasUnreviewedClaims = groups.some(({ claim }) => claim !== null);
  }

  reset(): void {
    this.cached = undefined;
  }

  saveState(): () => void {
    const { hasUnreviewedClaims } = this;
    return () => {
      this.hasUnreviewedClaims = hasUnreviewedClaims;
      this.reset();
    };
  }

  /**
   * Returns the rows of a pair that a round may use. A claim's rows must not be assigned to it yet.
   * @returns also whether the pair has overflowed, and has too few rows although it had more reports than places
   */
  select(group: PlaceGroup): { rows: readonly PlacedRow[]; isDepleted: boolean } {
    const { places } = this.tables;
    const limits = this.getLimits(group.pair);
    const ranked = places.list(group);
    const occupied = this.findOccupied(selectLowest(ranked, limits.places), group.pair);
    const isDepleted = occupied.length < limits.quota && (ranked.length > limits.places || places.hasOverflowed(group));
    return { rows: selectLowest(occupied, limits.quota), isDepleted };
  }

  /** Returns the rows of these places that exist and still match the pair. A quota can be large, so it reads in chunks. */
  private findOccupied(places: readonly Place[], pair: string): PlacedRow[] {
    const { observations, buckets } = this.tables;
    const occupied: PlacedRow[] = [];
    for (let at = 0; at < places.length; at += CHUNK) {
      const chunk = new Map(places.slice(at, at + CHUNK).map((place) => [place.id, place]));
      for (const { id, key, requester } of observations.waiting.listByIds([...chunk.keys()])) {
        const { draw, atMs } = chunk.get(id) as Place;
        if (buckets.getBucket(key) === pair) occupied.push({ id, draw, atMs, key: pair, requester });
      }
    }
    return occupied;
  }

  private countWaiting(): WaitingPlaces {
    if (this.cached) return this.cached;
    const waiting: WaitingPlaces = { pairs: new Map(), ranked: 0, trimmed: 0, evictedUntil: undefined };
    for (const { list, pair, ranked, trimmed } of this.tables.places.countWaiting()) {
      waiting.pairs.set(pair, { list, ranked: ranked + (waiting.pairs.get(pair)?.ranked ?? 0), threshold: Infinity });
      waiting.ranked += ranked;
      waiting.trimmed += trimmed;
    }
    this.cached = waiting;
    return waiting;
  }

  /** Groups the ids of the waiting rows from `firstId` on. */
  private groupByPair(firstId: number): Map<string, number[]> {
    const { observations, buckets } = this.tables;
    const idsByPair = new Map<string, number[]>();
    for (const [id, key] of observations.waiting.listKeysFrom(firstId)) {
      const pair = buckets.getBucket(key);
      const ids = idsByPair.get(pair);
      if (ids) ids.push(id);
      else idsByPair.set(pair, [id]);
    }
    return idsByPair;
  }

  private openPair(pair: string): WaitingPair {
    const { pairs } = this.countWaiting();
    const waiting = pairs.get(pair) ?? { list: this.tables.places.addList(pair), ranked: 0, threshold: Infinity };
    pairs.set(pair, waiting);
    return waiting;
  }

  private countAdded(pair: string, added: number): void {
    const [all, own] = [this.countWaiting(), this.openPair(pair)];
    const { places } = this.getLimits(pair);
    own.ranked += added;
    all.ranked += added;
    const trim = own.ranked > (1 + TRIM_SLACK) * places && this.tables.places.trim({ claim: null, pair }, places);
    if (!trim) return;
    own.threshold = trim.maxDraw;
    own.ranked -= trim.trimmed;
    all.ranked -= trim.trimmed;
    all.trimmed += trim.trimmed;
  }

  /** Trims the waiting places and those of every claim, which an abort can return. */
  private trimAll(placesPerPair: number): void {
    const { places } = this.tables;
    for (const group of places.listGroups())
      places.trim(group, isWatchKey(group.pair) ? WATCHED_PAIR_QUOTA.places : placesPerPair);
    this.reset();
  }

  /** Starts an eviction if one is due. It proceeds in the order of ids, and over several commits. Returns the number of evicted rows. */
  private continueEviction(rows: number): number {
    const { observations, discards, places } = this.tables;
    const waiting = this.countWaiting();
    if (waiting.trimmed > EVICTION_SLACK * waiting.ranked) waiting.evictedUntil ??= 0;
    const after = waiting.evictedUntil;
    if (after === undefined) return 0;
    waiting.evictedUntil = observations.waiting.findLaterId(after, EXAMINED_PER_EVICTED * rows);
    const ids = places.deleteTrimmed({ after, until: waiting.evictedUntil ?? ALL_IDS.until });
    waiting.trimmed -= ids.length;
    return discards.evict(ids);
  }
}
