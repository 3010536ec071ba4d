/** Stores who took part in a round, in the round's record. */
import { type RoundParticipation } from '@secagg/coordinator-api/coordinator/round-details';
import { type RoundPhase } from '@secagg/schema';
import { type Kysely, sql } from 'kysely';
import { type Tables } from './tables';

export class ParticipationStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
  ) {}

  /** Returns undefined if the round is still in the journal, or if an earlier release removed it from there. */
  async read(roundKey: string): Promise<RoundParticipation | undefined> {
    const query = this.db.selectFrom('finished_rounds').select('participation').where('round_key', '=', roundKey);
    const text = (await this.ask(() => query.executeTakeFirst()))?.participation;
    return text ? (JSON.parse(text) as RoundParticipation) : undefined;
  }

  /** Does nothing if another replica has already stored a later phase, or more attestations. */
  async write(roundKey: string, phase: RoundPhase, participation: RoundParticipation): Promise<void> {
    const attestations = participation.attested.count;
    const query = this.db
      .updateTable('finished_rounds')
      .set({ participation: JSON.stringify(participation), attestations })
      .where('round_key', '=', roundKey)
      .where('phase', '=', phase)
      .where(sql<number>`coalesce(attestations, 0)`, '<=', attestations);
    await this.ask(() => query.execute());
  }
}
