/** Stores the transcripts of decided rounds. */
import { type Bytes } from '@secagg/schema';
import { type Kysely, sql } from 'kysely';
import { type Tables } from './tables';

export class TranscriptStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
    private readonly sliceBytes = 16 * 1024 * 1024,
  ) {}

  /**
   * Reads a transcript in slices, because PostgreSQL returns bytes as hexadecimal text, and both the server and
   * JavaScript limit the length of a string.
   */
  async read(roundKey: string): Promise<Bytes | undefined> {
    const { sliceBytes } = this;
    const of = this.db.selectFrom('transcripts').where('round_key', '=', roundKey);
    const found = await this.ask(() =>
      of.select([sql<number>`length(body)`.as('length'), 'finished_at_ms']).executeTakeFirst(),
    );
    if (!found) return undefined;
    const body = new Uint8Array(found.length);
    for (let from = 0; from < body.length; from += sliceBytes) {
      const slice = sql<Bytes>`substr(body, ${sql.lit(from + 1)}, ${sql.lit(sliceBytes)})`.as('slice');
      const part = await this.ask(() =>
        of.select(slice).where('finished_at_ms', '=', found.finished_at_ms).executeTakeFirst(),
      );
      // The transcript was replaced or deleted during the read, so discard the partial result.
      if (!part) return undefined;
      body.set(part.slice, from);
    }
    return body;
  }
}
