/**
 * Stores verified rounds for priors. They are limited by age, count and size, but the latest usable round is retained.
 * Other cohorts' totals are stored under the pseudo-cluster `TOTALS`, with their time as the round number.
 */
import { type PublishedSignal } from '@secagg/client';
import { countPublished } from '@secagg/coordinator-api/published-signal';
import { type Database } from '@secagg/journal/sqlite';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type ResultRound, type SummedRound } from '@secagg/priors';
import { type RoundParticipants } from '@secagg/regressions/member-changes';
import { type RoundConfig, SecaggError } from '@secagg/schema';
import { type CountedRound, TOTALS } from '@secagg/schema/internal/messages/total';
import { DAY_MS, MAX_ROUNDS } from '../retention-limits';

const MAX_BYTES = 32 * 1024 * 1024;
/** Longer than the age limit of priors, so that a fleet that pauses for a while still has its last rounds. */
const RETENTION_DAYS = 30;

interface Stored {
  readonly participants: number;
  /** The ids of the participants. Absent if they are unknown, as in the rounds that an earlier release stored. */
  readonly routers?: readonly string[];
  readonly isOurs: boolean;
  readonly absence?: KnownRound['absence'];
  readonly period?: KnownRound['period'];
  readonly spans?: KnownRound['spans'];
  readonly carriedRounds?: KnownRound['carriedRounds'];
  readonly epsilon?: number;
  readonly drawnEpsilon?: number;
  readonly layout: SummedRound['layout'];
  readonly noiseVariance?: number;
  readonly noiseByKey?: readonly number[];
  /** The number of rounds in a total. Absent in the totals that an earlier release stored. */
  readonly rounds?: number;
  readonly result?: Omit<ResultRound, 'kind' | 'own'>;
}

export class RoundHistory {
  constructor(private readonly database: Database) {}

  /** Stores a round, in the transaction that records its result. */
  put(round: KnownRound, nowMs: number, routers?: readonly string[]): void {
    const { cluster, source, layout, participants, isOurs, absence, period, spans, epsilon, drawnEpsilon } = round;
    const stored: Stored = {
      participants,
      routers,
      isOurs,
      absence,
      period,
      spans,
      carriedRounds: round.carriedRounds,
      layout,
      epsilon,
      drawnEpsilon,
      ...(source.kind === 'sums'
        ? { noiseVariance: source.noiseVariance, noiseByKey: source.noiseByKey, rounds: source.rounds }
        : {
            result: {
              signals: source.signals,
              details: source.details,
              withheld: source.withheld,
              noise: source.noise,
            },
          }),
    };
    const sums = source.kind === 'sums' ? new Uint8Array(source.sums.slice().buffer) : null;
    const body = JSON.stringify(stored);
    const bytes = body.length + (sums?.length ?? 0);
    const row = { cluster, round: round.round, round_time_ms: round.timeMs, of_use: Number(round.isOfUse), bytes };
    this.database.insert('round_history', { ...row, body, sums }, 'ON CONFLICT DO NOTHING');
    this.prune(cluster, nowMs);
  }

  /** Adds the ids of the participants to a stored round. */
  setRouters(cluster: string, round: number, routers: readonly string[]): void {
    const list = JSON.stringify(routers);
    const sql = `UPDATE round_history SET body = json_set(body, '$.routers', json(?)), bytes = bytes + ?
      WHERE cluster = ? AND round = ?`;
    this.database.run(sql, list, list.length, cluster, round);
  }

  /** Returns the participants of each readable round, oldest first. */
  listParticipants(cluster: string): RoundParticipants[] {
    const sql = `SELECT round_time_ms, json_extract(body, '$.participants', '$.routers') FROM round_history
      WHERE cluster = ? AND json_valid(body) ORDER BY round_time_ms, round`;
    return this.database.all(sql, cluster).flatMap(([timeMs, fields]) => {
      const [count, routers] = JSON.parse(fields as string) as [number | null, string[] | null];
      return count === null ? [] : { timeMs: timeMs as number, count, routers: routers ?? undefined };
    });
  }

  /** Returns the round numbers, latest first. */
  list(cluster: string): number[] {
    return this.database
      .all('SELECT round FROM round_history WHERE cluster = ? ORDER BY round_time_ms DESC, round DESC', cluster)
      .map(([round]) => round as number);
  }

  /** Returns the latest round with its signed time, without reading its sums. */
  findLatestTime(cluster: string): { round: number; timeMs: number } | undefined {
    const sql = 'SELECT round, round_time_ms FROM round_history WHERE cluster = ? ORDER BY round_time_ms DESC LIMIT 1';
    const row = this.database.get(sql, cluster);
    return row && { round: row[0] as number, timeMs: row[1] as number };
  }

  /** Returns up to `count` rounds, latest first. */
  getLatest(cluster: string, count: number): KnownRound[] {
    return this.list(cluster)
      .slice(0, count)
      .flatMap((round) => this.get(cluster, round) ?? []);
  }

  newest(cluster: string): KnownRound | undefined {
    const [round] = this.list(cluster);
    return round === undefined ? undefined : this.get(cluster, round);
  }

  get(cluster: string, round: number): KnownRound | undefined {
    const row = this.readRow(cluster, round);
    return row && parseRound(cluster, round, row);
  }

  /** Like {@link get}, but throws only if the database fails. */
  getUnlessDamaged(cluster: string, round: number): KnownRound | 'damaged' | undefined {
    const row = this.readRow(cluster, round);
    try {
      const known = row && parseRound(cluster, round, row);
      return known && !Array.isArray(known.layout.fields) ? 'damaged' : known;
    } catch {
      return 'damaged';
    }
  }

  private readRow(cluster: string, round: number): readonly unknown[] | undefined {
    const sql = 'SELECT round_time_ms, of_use, body, sums FROM round_history WHERE cluster = ? AND round = ?';
    return this.database.get(sql, cluster, round);
  }

  private prune(cluster: string, nowMs: number): void {
    // If the node has moved to another cluster, the former cluster's results expire by age.
    if (cluster !== TOTALS)
      this.database.run(
        'DELETE FROM round_history WHERE cluster NOT IN (?, ?) AND round_time_ms < ?',
        cluster,
        TOTALS,
        nowMs - RETENTION_DAYS * DAY_MS,
      );
    const rows = this.database.all(
      'SELECT round, round_time_ms, of_use, bytes FROM round_history WHERE cluster = ? ORDER BY round_time_ms DESC, round DESC',
      cluster,
    ) as unknown as [number, number, 0 | 1, number][];
    const latestUsable = rows.find(([, , ofUse]) => ofUse === 1)?.[0];
    let bytes = 0;
    rows.forEach(([round, timeMs, , size], i) => {
      bytes += size;
      const isOver = i >= MAX_ROUNDS || bytes > MAX_BYTES || timeMs < nowMs - RETENTION_DAYS * DAY_MS;
      if (isOver && i > 0 && round !== latestUsable)
        this.database.run('DELETE FROM round_history WHERE cluster = ? AND round = ?', cluster, round);
    });
  }
}

function parseRound(cluster: string, round: number, [timeMs, ofUse, body, sums]: readonly unknown[]): KnownRound {
  const {
    result,
    noiseVariance = 0,
    noiseByKey,
    rounds,
    routers: _routers,
    ...stored
  } = JSON.parse(body as string) as Stored;
  return {
    cluster,
    round,
    timeMs: timeMs as number,
    isOfUse: ofUse === 1,
    ...stored,
    source: result
      ? { kind: 'result', ...result }
      : {
          kind: 'sums',
          layout: stored.layout,
          sums: toFloats(sums as Uint8Array),
          noiseVariance,
          ...(noiseByKey && { noiseByKey }),
          ...(rounds && { rounds }),
        },
  };
}

/** Copies the bytes first, because the database's buffer may not be aligned for a Float64Array. */
const toFloats = (bytes: Uint8Array): Float64Array => new Float64Array(new Uint8Array(bytes).buffer);

/** Tracks which rounds of other cohorts the stored totals include, so that each round counts once. */
export class CountedRounds {
  constructor(private readonly database: Database) {}

  /**
   * Records the rounds of a total, in the transaction that stores it.
   * @throws SecaggError `duplicate` if another total already includes one of them
   */
  add(totalMs: number, rounds: readonly CountedRound[]): void {
    this.database.run(
      'DELETE FROM counted_round WHERE total_ms NOT IN (SELECT round FROM round_history WHERE cluster = ?)',
      TOTALS,
    );
    for (const { fleet, cluster, round } of rounds) {
      const row = { fleet, cluster, round, total_ms: totalMs };
      const added = this.database.insert('counted_round', row, 'ON CONFLICT DO NOTHING');
      if (added === 0)
        throw new SecaggError('duplicate', `round ${round} of ${fleet} is already included in an earlier total`, {
          round,
        });
    }
  }
}

/** `AggregateTable` stores the latest verified aggregate of each cluster. */
type RoundAt = Pick<RoundConfig, 'round' | 'round_time_ms'>;
type ImplausibleRound = NonNullable<PublishedSignal['newer_implausible']>;

export class AggregateTable {
  constructor(private readonly database: Database) {}

  /**
   * Stores a result if it is later. An empty result never replaces a usable one, and for an implausible result only the
   * reason is stored.
   */
  put(cluster: string, { round, round_time_ms }: RoundAt, aggregate: PublishedSignal): void {
    const { implausible, verified_at } = aggregate;
    if (implausible) {
      this.putImplausible(cluster, { round, round_time_ms }, { round, groups: implausible, verified_at });
      return;
    }
    const isOfUse = countPublished(aggregate) > 0;
    const row = { cluster, round, round_time_ms, of_use: Number(isOfUse), body: JSON.stringify(aggregate) };
    this.database.insert(
      'aggregate',
      row,
      `ON CONFLICT (cluster) DO UPDATE
       SET round = excluded.round, round_time_ms = excluded.round_time_ms, of_use = excluded.of_use, body = excluded.body
       WHERE (excluded.of_use, excluded.round_time_ms, excluded.round) > (aggregate.of_use, aggregate.round_time_ms, aggregate.round)`,
    );
  }

  latestRound(cluster: string): number | undefined {
    return this.database.get('SELECT round FROM aggregate WHERE cluster = ?', cluster)?.[0] as number | undefined;
  }

  /** Returns the served round with its signed time, without reading its result. */
  findLatestTime(cluster: string): { round: number; timeMs: number } | undefined {
    const row = this.database.get('SELECT round, round_time_ms FROM aggregate WHERE cluster = ?', cluster);
    return row && { round: row[0] as number, timeMs: row[1] as number };
  }

  latest(cluster: string): { round: number; json: string } | undefined {
    const row = this.database.get('SELECT round, body FROM aggregate WHERE cluster = ?', cluster);
    return row && { round: row[0] as number, json: row[1] as string };
  }

  /** Returns the latest implausible round if it is later than the result being served. */
  newerImplausible(cluster: string): ImplausibleRound | undefined {
    const row = this.database.get(
      `SELECT i.body FROM implausible_round i LEFT JOIN aggregate a ON a.cluster = i.cluster
       WHERE i.cluster = ? AND (a.cluster IS NULL OR (i.round_time_ms, i.round) > (a.round_time_ms, a.round))`,
      cluster,
    );
    return row && (JSON.parse(row[0] as string) as ImplausibleRound);
  }

  private putImplausible(cluster: string, { round, round_time_ms }: RoundAt, body: ImplausibleRound): void {
    this.database.insert(
      'implausible_round',
      { cluster, round, round_time_ms, body: JSON.stringify(body) },
      `ON CONFLICT (cluster) DO UPDATE SET round = excluded.round, round_time_ms = excluded.round_time_ms, body = excluded.body
       WHERE (excluded.round_time_ms, excluded.round) > (implausible_round.round_time_ms, implausible_round.round)`,
    );
  }
}
