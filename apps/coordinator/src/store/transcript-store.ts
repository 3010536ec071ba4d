/**
 * Stores each transcript as one row per ciphertext, so that writing or serving it needs little memory. The rows,
 * concatenated in order, are the encoded transcript.
 *
 * Rows are deleted in short transactions, starting with the first row, and a transcript without that row is never
 * served. A download holds no transaction, because a slow client would block SQLite's only connection. Transcripts of
 * earlier releases remain single values until they expire, because rewriting them would delay the upgrade.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Download } from '@secagg/http/operation';
import { type Bytes, SecaggError } from '@secagg/schema';
import { type Kysely, sql } from 'kysely';
import { type Tables } from './tables';
import { getPartBytes, joinOutline, PAGE_BYTES, type TranscriptPart } from './transcript-parts';

const ROWS_PER_INSERT = 16;
/** Slices are large because SQLite loads the whole value for each one. */
const SLICE_BYTES = 16 * 1024 * 1024;
/** The approximate number of bytes that one transaction deletes. */
export const PRUNE_BYTES = 4 * 1024 * 1024;

/**
 * Writes a transcript within the transaction that writes its round's record. Does nothing if another replica has
 * already written the transcript, so the bytes never change during a download.
 */
export async function insertTranscript(
  transaction: Kysely<Tables>,
  roundKey: string,
  finishedAtMs: number,
  parts: AsyncIterable<TranscriptPart>,
): Promise<void> {
  const inserted = await transaction
    .insertInto('transcripts')
    .values({ round_key: roundKey, finished_at_ms: finishedAtMs, body: new Uint8Array(0) })
    .onConflict((conflict) => conflict.column('round_key').doNothing())
    .returning('round_key')
    .executeTakeFirst();
  if (!inserted) return;
  const rows: Tables['transcript_parts'][] = [];
  const flush = () => transaction.insertInto('transcript_parts').values(rows.splice(0)).execute();
  let start = 0;
  for await (const part of parts) {
    rows.push({ round_key: roundKey, start, ...part });
    start += getPartBytes(part);
    if (rows.length === ROWS_PER_INSERT || start - rows[0].start >= PAGE_BYTES) await flush();
  }
  if (rows.length > 0) await flush();
}

/**
 * Deletes the first remaining parts of the oldest expired transcript, and its row once no part remains. Readers treat a
 * transcript without its first part as absent.
 * @returns The number of transcripts that this step finished deleting, or undefined if none has expired.
 */
export async function pruneOldestTranscript(
  transaction: Kysely<Tables>,
  beforeMs: number,
): Promise<number | undefined> {
  const oldest = await transaction
    .selectFrom('transcripts')
    .select('round_key')
    .where('finished_at_ms', '<', beforeMs)
    .orderBy('finished_at_ms')
    .limit(1)
    .executeTakeFirst();
  if (!oldest) return undefined;
  const key = oldest.round_key;
  const firstPart = transaction
    .selectFrom('transcript_parts')
    .select('start')
    .where('round_key', '=', key)
    .orderBy('start')
    .limit(1);
  await transaction
    .deleteFrom('transcript_parts')
    .where('round_key', '=', key)
    .where('start', '<', sql<number>`${firstPart} + ${PRUNE_BYTES}`)
    .execute();
  if (await firstPart.executeTakeFirst()) return 0;
  const { numDeletedRows } = await transaction
    .deleteFrom('transcripts')
    .where('round_key', '=', key)
    .executeTakeFirst();
  return Number(numDeletedRows);
}

/** A transcript that an earlier release stored as one value. The first download that is admitted loads it. */
interface SingleValue {
  readonly length: number;
  body?: Promise<Bytes>;
}

export class TranscriptStore {
  /** Concurrent downloads share one copy, because a few of them would otherwise fill the response buffer with slices. */
  private readonly singleValues = new Map<string, WeakRef<SingleValue>>();

  /** @param sliceBytes The number of bytes per query for a transcript that an earlier release stored as one value. */
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
    private readonly sliceBytes = SLICE_BYTES,
  ) {}

  async has(roundKey: string): Promise<boolean> {
    const query = this.db.selectFrom('transcripts').select('round_key').where('round_key', '=', roundKey);
    return (await this.ask(() => query.executeTakeFirst())) !== undefined;
  }

  /**
   * Opens a transcript for streaming, or returns undefined if there is none. A reader holds no connection between
   * chunks, so the iteration throws `not_found` if the transcript is pruned in the meantime.
   */
  async open(roundKey: string): Promise<Download | undefined> {
    const size = sql`length(framing) + coalesce(length(ciphertext), 0)`;
    const sizes = this.selectParts(roundKey).select([
      sql<number>`coalesce(sum(${size}), 0)`.as('length'),
      sql<number>`coalesce(max(${size}), 0)`.as('largest'),
      sql<number | null>`min(start)`.as('start'),
    ]);
    const { length, largest, start } = await this.ask(() => sizes.executeTakeFirstOrThrow());
    if (length === 0) return this.openSingleValue(roundKey);
    if (start !== 0) return undefined;
    return createDownload(length, PAGE_BYTES + largest, async (from) => {
      const page = this.selectParts(roundKey)
        .select(['start', 'framing', 'ciphertext'])
        .where('start', '>=', from)
        .where('start', '<', from + PAGE_BYTES)
        .orderBy('start');
      const rows = await this.ask(() => page.execute());
      // Pruning may have deleted only the beginning of this page.
      if (rows[0]?.start !== from) return [];
      return rows.flatMap(({ framing, ciphertext }) => (ciphertext ? [framing, ciphertext] : [framing]));
    });
  }

  /** Reads a whole transcript into memory. Returns undefined if there is none, or if it is pruned during the read. */
  async read(roundKey: string): Promise<Bytes | undefined> {
    const download = await this.open(roundKey);
    if (!download) return undefined;
    try {
      return await collect(download);
    } catch (error) {
      if (error instanceof SecaggError && error.code === 'not_found') return undefined;
      throw error;
    }
  }

  /** Like {@link read}, but the ciphertexts are empty unless an earlier release stored the transcript. */
  async readOutline(roundKey: string): Promise<Bytes | undefined> {
    const query = this.selectParts(roundKey)
      .select(['start', 'framing', sql<number | null>`length(ciphertext)`.as('ciphertextBytes')])
      .orderBy('start');
    const rows = await this.ask(() => query.execute());
    if (rows.length === 0) return this.read(roundKey);
    return rows[0].start === 0 ? joinOutline(rows) : undefined;
  }

  private async openSingleValue(roundKey: string): Promise<Download | undefined> {
    const row = this.db.selectFrom('transcripts').where('round_key', '=', roundKey);
    const found = await this.ask(() => row.select(sql<number>`length(body)`.as('length')).executeTakeFirst());
    if (!found?.length) return undefined;
    const { length } = found;
    const slices = createDownload(length, this.sliceBytes, async (from) => {
      const query = row.select(sql<Bytes>`substr(body, ${sql.lit(from + 1)}, ${sql.lit(this.sliceBytes)})`.as('slice'));
      return (await this.ask(() => query.execute())).map(({ slice }) => slice);
    });
    const value = this.singleValues.get(roundKey)?.deref() ?? { length };
    this.singleValues.set(roundKey, new WeakRef(value));
    return { length, bufferBytes: length, sharedBuffer: value, chunks: loadOnce(value, slices) };
  }

  private selectParts(roundKey: string) {
    return this.db.selectFrom('transcript_parts').where('round_key', '=', roundKey);
  }
}

async function* loadOnce(value: SingleValue, slices: Download): AsyncIterable<Bytes> {
  value.body ??= collect(slices).catch((error: unknown) => {
    value.body = undefined;
    throw error;
  });
  yield await value.body;
}

async function collect({ length, chunks }: Download): Promise<Bytes> {
  let body: Bytes | undefined;
  let offset = 0;
  for await (const chunk of chunks) {
    if (chunk.length === length) return new Uint8Array(chunk.buffer, chunk.byteOffset, length);
    body ??= new Uint8Array(length);
    body.set(chunk, offset);
    offset += chunk.length;
  }
  return body ?? new Uint8Array(0);
}

function createDownload(length: number, pageBytes: number, readPage: (from: number) => Promise<Bytes[]>): Download {
  async function* readChunks(): AsyncIterable<Bytes> {
    for (let from = 0; from < length;) {
      // SQLite is synchronous, so a fast reader would otherwise block every other request.
      if (from > 0) await yieldToEventLoop();
      const page = await readPage(from);
      if (!page[0]?.length) throw new SecaggError('not_found', 'the transcript expired while it was being read');
      // Joining the values would double the garbage, which the allocator retains after a committee's downloads.
      for (const value of page) {
        from += value.length;
        yield value;
      }
    }
  }
  return { length, bufferBytes: Math.min(length, pageBytes), chunks: readChunks() };
}
