/**
 * Stores contributions to open rounds outside the journal, so that replicas can accept them in parallel
 * (docs/design/adr/0035). A round's capacity is split across several rows called lanes. A batch is inserted by a single
 * statement that locks one lane and succeeds only if that lane exists. Closing the round deletes the lanes, so it waits
 * for batches in progress, sees every earlier contribution and excludes all later ones.
 */
import { type Bytes, type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type Pool, type PoolClient } from 'pg';
import { type SharedTransaction } from '../store/journal-log';

export interface NewContribution {
  readonly router: PartyId;
  readonly header: Signed;
  readonly bytes: Bytes;
}

interface Added {
  readonly routers: ReadonlySet<PartyId>;
  /** True if the journal has advanced past the given position, in which case nothing was added. */
  readonly behind: boolean;
  /** The lane's remaining capacity, or undefined if the lane no longer exists. */
  readonly room: number | undefined;
}

export interface Lane {
  readonly lane: number;
  readonly room: number;
  readonly taken: number;
}

const CONTRIBUTIONS_PER_LANE = 64;
/** The maximum number of batches that can be inserted into one round concurrently. */
const LANES = 8;
/** The number of headers fetched per query when a round closes. Most are under a kilobyte. */
const PAGE = 1000;

export function splitLaneCapacity(contributions: number): number[] {
  const lanes = clamp(Math.floor(contributions / CONTRIBUTIONS_PER_LANE), 1, LANES);
  return Array.from({ length: lanes }, (_, i) => Math.floor((contributions + i) / lanes));
}

/**
 * A single prepared statement handles any number of rows, because planning takes longer than inserting a small batch.
 * All bytes are passed in one parameter ($4), and each row is sliced out of it by offset.
 */
const ADD = `
  WITH newest AS MATERIALIZED (SELECT max(id) AS id FROM journal),
  free AS MATERIALIZED (
    SELECT room FROM open_rounds WHERE round_key = $1 AND lane = $2 AND (SELECT id FROM newest) <= $3 FOR UPDATE),
  added AS (
    INSERT INTO contributions (round_key, router, header, bytes)
    SELECT $1, router, substr($4::bytea, header, body - header), substr($4::bytea, body, after - body)
    FROM unnest($5::text[], $6::int[], $7::int[], $8::int[])
      WITH ORDINALITY AS given (router, header, body, after, number)
    WHERE number <= (SELECT room FROM free) ORDER BY number
    ON CONFLICT (round_key, router) DO NOTHING RETURNING router),
  counted AS (
    UPDATE open_rounds
    SET room = room - (SELECT count(*) FROM added), taken = taken + (SELECT count(*) FROM added)
    WHERE round_key = $1 AND lane = $2 AND EXISTS (SELECT FROM added))
  SELECT (SELECT array_agg(router) FROM added) AS routers, (SELECT room FROM free) AS room, (SELECT id FROM newest) AS newest`;

export class OpenRounds {
  constructor(private readonly pool: Pool) {}

  /**
   * Inserts the contributions of routers that have none in the round yet, up to the lane's capacity. They are durable
   * when the promise resolves.
   * @param position The latest journal entry that the contributions were validated against.
   * @param rows At most one per router, sorted by router so that concurrent batches lock in the same order.
   */
  async add(roundKey: string, lane: number, position: number, rows: readonly NewContribution[]): Promise<Added> {
    const parts: Bytes[] = [];
    /** The 1-based offsets of each row's header, body and end. */
    const places: [header: number, body: number, after: number][] = [];
    let at = 1;
    for (const { header, bytes } of rows) {
      const encoded = encodeCanonical(header);
      parts.push(encoded, bytes);
      const body = at + encoded.length;
      places.push([at, body, body + bytes.length]);
      at = body + bytes.length;
    }
    const { rows: found } = await this.pool.query<{ routers: PartyId[] | null; room: number | null; newest: number }>({
      name: 'add',
      text: ADD,
      values: [
        roundKey,
        lane,
        position,
        Buffer.concat(parts),
        rows.map(({ router }) => router),
        ...[0, 1, 2].map((part) => places.map((place) => place[part])),
      ],
    });
    const [{ routers, room, newest }] = found;
    return {
      routers: new Set(routers ?? []),
      behind: newest > position,
      room: room === null ? undefined : room - (routers?.length ?? 0),
    };
  }

  /** Returns the stored headers of those routers that have a contribution outside the journal. */
  async headers(roundKey: string, routers: readonly PartyId[]): Promise<Map<PartyId, Signed>> {
    const { rows } = await this.pool.query<{ router: PartyId; header: Bytes }>(
      'SELECT router, header FROM contributions WHERE round_key = $1 AND router = ANY ($2::text[]) AND header IS NOT NULL',
      [roundKey, routers],
    );
    return new Map(rows.map(({ router, header }) => [router, decodeHeader(header)]));
  }

  /** Returns a round's lanes, or an empty list if it is closed. */
  async lanes(roundKey: string): Promise<Lane[]> {
    const { rows } = await this.pool.query<Lane>('SELECT lane, room, taken FROM open_rounds WHERE round_key = $1', [
      roundKey,
    ]);
    return rows;
  }

  /** Counts the contributions stored outside the journal for each open round. */
  async counts(): Promise<Map<string, number>> {
    const { rows } = await this.pool.query<{ round_key: string; taken: number }>(
      'SELECT round_key, sum(taken)::bigint AS taken FROM open_rounds GROUP BY round_key',
    );
    return new Map(rows.map(({ round_key, taken }) => [round_key, taken]));
  }
}

/** Opens and closes rounds inside a journal transaction, so that the changes commit with it. */
export const createRoundOperations = (client: PoolClient): Pick<SharedTransaction, 'openRound' | 'closeRound'> => ({
  async openRound(roundKey, contributions) {
    await client.query(
      `INSERT INTO open_rounds (round_key, lane, room)
      SELECT $1, lane - 1, room FROM unnest($2::bigint[]) WITH ORDINALITY AS given (room, lane)
      WHERE NOT EXISTS (SELECT FROM open_rounds WHERE round_key = $1)`,
      [roundKey, splitLaneCapacity(contributions)],
    );
  },

  async closeRound(roundKey) {
    await client.query('DELETE FROM open_rounds WHERE round_key = $1', [roundKey]);
    // Use a separate statement, so that it sees the batches that committed while the DELETE was waiting.
    await client.query(
      'DECLARE headers NO SCROLL CURSOR FOR SELECT header FROM contributions WHERE round_key = ' +
        `'${checkedKey(roundKey)}' AND header IS NOT NULL ORDER BY router COLLATE "C"`,
    );
    const pages: Signed[][] = [];
    for (;;) {
      const { rows } = await client.query<{ header: Bytes }>(`FETCH ${PAGE} FROM headers`);
      if (rows.length > 0) pages.push(rows.map(({ header }) => decodeHeader(header)));
      if (rows.length < PAGE) break;
    }
    await client.query('CLOSE headers');
    return pages;
  },
});

/** Validates a round key before it is interpolated into SQL, because a cursor cannot have parameters. */
function checkedKey(roundKey: string): string {
  if (!/^[0-9a-f]+\/\d+$/.test(roundKey)) throw new SecaggError('internal', 'malformed round key');
  return roundKey;
}

const decodeHeader = (header: Bytes): Signed => decodeCanonical(header) as Signed;
