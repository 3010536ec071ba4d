import { type Database } from '@secagg/journal/sqlite';
import { type ObservationTable } from '../rows/observations';

/** Stores the keys of the last round that this node prepared for. */
export class Catalogue {
  private keys: ReadonlySet<string>;

  constructor(
    private readonly database: Database,
    cluster: string,
    /** Returns true with periods or signed pairs, which let only the policy decide what the node stores. */
    readonly followsPolicy: () => boolean,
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

  /** Whether unlisted rows wait in their own quota, in which case a false catalogue can empty a node. */
  get hasQuota(): boolean {
    return this.isKnown && !this.followsPolicy();
  }

  /** Returns true if the rows of a key enter the sample, and false if they count against the quota of unlisted rows. */
  admits(key: string): boolean {
    return !this.hasQuota || this.keys.has(key);
  }

  /** Counts the waiting rows whose keys {@link admits} accepts. */
  countAdmitted(observations: Pick<ObservationTable, 'countListed' | 'counts'>): number {
    return this.hasQuota ? observations.countListed() : observations.counts().waiting;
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
