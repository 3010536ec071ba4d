import { aliasedKey, type Aliases, type AliasRules, createAliases } from '@secagg/gateway-formats/aliases';
import { type Database } from '@secagg/journal/sqlite';
import { splitSignalKey } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTable, type PairName } from './observations';
import { type PlaceTable } from '../sample/place-table';
import { type ReportedRequests } from '../links/reported-requests';
import { type Sample } from '../sample/sample';

const ALL = 1_000_000;

interface Tables {
  readonly observations: ObservationTable;
  readonly requests: ReportedRequests;
  readonly places: PlaceTable;
  readonly sample: Sample;
}

/** Incrementally renames waiting observations after the aliases change. Renames by earlier rules are not undone. */
export class Renaming {
  private names: Map<string, PairName> | undefined;
  private until = 0;
  private readonly aliases: Aliases;

  constructor(
    private readonly database: Database,
    private readonly tables: Tables,
    /** Renames the other tables in one step. */
    private readonly renameOthers: (getNewKey: (key: string) => string) => void,
    private readonly rules: AliasRules,
  ) {
    this.aliases = createAliases(rules);
  }

  /** True if the waiting rows have the names of these rules. */
  get isComplete(): boolean {
    return this.database.get('SELECT aliases FROM state')?.[0] === JSON.stringify(this.rules);
  }

  /**
   * Renames one chunk in its own transaction.
   * @returns true when renaming is complete
   */
  step(): boolean {
    return this.database.transaction(() => {
      if (this.isComplete) return true;
      const text = JSON.stringify(this.rules);
      this.names ??= this.begin(text);
      const { observations, requests, places, sample } = this.tables;
      const newIds = observations.renameChunk(this.names, this.until);
      for (const [oldId, newId] of newIds) requests.move(oldId, newId);
      places.move(newIds);
      if (newIds.size > 0) return false;
      sample.sampler.reviewPairs();
      this.database.run('UPDATE state SET aliases = ?, renaming_by = NULL, renaming_until = NULL', text);
      return true;
    });
  }

  /**
   * Starts renaming, or resumes after a restart. No row may be renamed twice, because a new name may match another
   * rule.
   */
  private begin(text: string): Map<string, PairName> {
    const { observations, requests, sample } = this.tables;
    const begun = this.database.get('SELECT renaming_until FROM state WHERE renaming_by = ?', text)?.[0];
    if (begun === undefined) {
      // New names and ids must not give a spare row, or a forgotten request, another chance.
      sample.sampler.evictSpareRows();
      requests.finishForgetting();
      observations.served.rename(this.aliases);
      this.renameOthers((key) => this.getNewKey(key));
      const newest = 'SELECT coalesce(max(id), 0) FROM observation';
      this.database.run(`UPDATE state SET renaming_by = ?, renaming_until = (${newest})`, text);
    }
    this.until = this.database.get('SELECT renaming_until FROM state')?.[0] as number;
    const waiting = observations.waitingByKey(ALL).map(([key]) => key);
    const changed = waiting.filter((key) => this.getNewKey(key) !== key);
    return new Map(changed.map((key) => [key, splitSignalKey(this.getNewKey(key))]));
  }

  /** An alias must not convert a comparison into a request, or a request into a comparison. */
  private getNewKey(key: string): string {
    const newKey = aliasedKey(this.aliases, key);
    return isWatchKey(key) || isWatchKey(newKey) ? key : newKey;
  }
}
