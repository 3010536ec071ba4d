import { type Database } from '@secagg/journal/sqlite';

/** Stores the keys of the last round that this node prepared for. */
export class Catalogue {
  private keys: ReadonlySet<string>;

  constructor(
    private readonly database: Database,
    cluster: string,
  ) {
    database.transaction(() => {
      // Discard the catalogue if the node has moved to another cluster.
      const isMoved = database.get('SELECT 1 FROM state WHERE catalogue_of <> ?', cluster) !== undefined;
      if (isMoved) database.run('DELETE FROM catalogue');
      database.run('UPDATE state SET catalogue_of = ? WHERE catalogue_of IS NOT ?', cluster, cluster);
    });
    this.keys = new Set(database.all('SELECT key FROM catalogue').map(([key]) => key as string));
  }

  /** False until the first round, because the node cannot know earlier which keys rounds will list. */
  get isKnown(): boolean {
    return this.keys.size > 0;
  }

  lists(key: string): boolean {
    return !this.isKnown || this.keys.has(key);
  }

  list(): readonly string[] {
    return [...this.keys];
  }

  /** @returns true if the keys have changed */
  learn(keys: readonly string[]): boolean {
    if (keys.length === this.keys.size && keys.every((key) => this.keys.has(key))) return false;
    this.database.transaction(() => {
      this.database.run('DELETE FROM catalogue');
      this.database.run('INSERT INTO catalogue SELECT value FROM json_each(?)', JSON.stringify(keys));
    });
    this.keys = new Set(keys);
    return true;
  }
}
