/** Stores what the regression report needs: a summary in each round's record, and one checkpoint for each cluster. */
import { type RegressionState, RETAINED_ROUNDS } from '@secagg/regressions/track';
import { type Kysely, sql } from 'kysely';
import { type Tables } from './tables';

/** Marks a vector round or an implausible round. SQL's NULL means that an earlier release wrote the record. */
export const NO_SUMMARY = '';

export class SummaryStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
  ) {}

  /** Returns the numbers of the latest published rounds that have or may get a summary, in ascending order. */
  async listRounds(cluster: string): Promise<number[]> {
    const query = this.db
      .selectFrom('finished_rounds')
      .select('round')
      .where('cluster', '=', cluster)
      .where('phase', '=', 'published')
      // This is the condition of the index finished_round_with_summary, so the query reads no signal or summary.
      .where(sql<boolean>`coalesce(summary <> '', phase = 'published')`)
      .orderBy('round', 'desc')
      .limit(RETAINED_ROUNDS);
    return (await this.ask(() => query.execute())).map(({ round }) => round).reverse();
  }

  async read(roundKey: string): Promise<string | undefined> {
    const query = this.db.selectFrom('finished_rounds').select('summary').where('round_key', '=', roundKey);
    return (await this.ask(() => query.executeTakeFirst()))?.summary ?? undefined;
  }

  async write(roundKey: string, summary: string): Promise<void> {
    await this.ask(() =>
      this.db.updateTable('finished_rounds').set({ summary }).where('round_key', '=', roundKey).execute(),
    );
  }

  async readCheckpoint(cluster: string): Promise<RegressionState | undefined> {
    const query = this.db.selectFrom('regression_checkpoints').select('body').where('cluster', '=', cluster);
    const row = await this.ask(() => query.executeTakeFirst());
    return row && (JSON.parse(row.body) as RegressionState);
  }

  /** Does nothing if another replica has stored the same checkpoint or a later one. */
  async writeCheckpoint(cluster: string, checkpoint: RegressionState): Promise<void> {
    const row = { round: checkpoint.round, body: JSON.stringify(checkpoint) };
    const query = this.db
      .insertInto('regression_checkpoints')
      .values({ cluster, ...row })
      .onConflict((conflict) =>
        conflict.column('cluster').doUpdateSet(row).where('regression_checkpoints.round', '<', row.round),
      );
    await this.ask(() => query.execute());
  }
}
