/** Records the clusters that had sampled rounds, because the journal retains only the last few policies. */
import { type Database } from '@secagg/journal/sqlite';

export class SampledClusterTable {
  constructor(private readonly database: Database) {}

  has(cluster: string): boolean {
    return this.database.get('SELECT 1 FROM sampled_cluster WHERE cluster = ?', cluster) !== undefined;
  }

  add(cluster: string): void {
    this.database.insert('sampled_cluster', { cluster }, 'ON CONFLICT DO NOTHING');
  }
}
