/** Stores what the node has learned from bills. It describes the gateway's traffic, so it is sealed. */
import { type Database } from '@secagg/journal/sqlite';
import { type RowSeal } from '@secagg/node-feature/sealed-rows';

export class CostProfileTable {
  constructor(
    private readonly database: Database,
    private readonly seal: RowSeal,
  ) {}

  read(): string | undefined {
    const row = this.database.get('SELECT body FROM cost_profiles WHERE id = 1');
    return row && this.seal.open(row[0], 'cost_profiles', 1);
  }

  put(text: string): void {
    const sealed = this.seal.seal(text, 'cost_profiles', 1);
    this.database.transaction(() =>
      this.database.run('INSERT OR REPLACE INTO cost_profiles (id, body) VALUES (1, ?)', sealed),
    );
  }
}
