/** Stores the terms that the node's owner has accepted, and the weaker policies that await consent. */
import { type Database } from '@secagg/journal/sqlite';
import { reliedTermsSchema } from '@secagg/protocol/internal/policy/weaker-terms';
import * as z from 'zod';

const recordSchema = z.object({
  /** Null if the accepted terms were damaged, so that every policy needs consent. */
  accepted: reliedTermsSchema.nullable(),
  /** The policies that the node has seen since the last acceptable one, oldest first. */
  declined: z.array(z.object({ version: z.int(), terms: reliedTermsSchema })),
});

export type TermsRecord = z.infer<typeof recordSchema>;

export const DAMAGED_RECORD: TermsRecord = { accepted: null, declined: [] };

export class TermsRecordTable {
  constructor(private readonly database: Database) {}

  /** Returns `upgraded` if an earlier release followed a policy, and undefined if the node has no record yet. */
  read(): TermsRecord | 'upgraded' | undefined {
    const row = this.database.get('SELECT body FROM accepted_terms');
    if (!row) return undefined;
    if (row[0] === null) return 'upgraded';
    try {
      return recordSchema.parse(JSON.parse(row[0] as string));
    } catch {
      return DAMAGED_RECORD;
    }
  }

  write(record: TermsRecord): void {
    this.database.transaction(() =>
      this.database.run('INSERT OR REPLACE INTO accepted_terms (id, body) VALUES (1, ?)', JSON.stringify(record)),
    );
  }
}
