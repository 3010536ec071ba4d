/** Holds the part of the name log that one batch uses, so that the batch can read and append its names in bulk. */
import { isScoreName } from '@secagg/gateway-formats/rows';
import { hashWholeName, NameHasher } from './name-hasher';
import { type NameLog } from './name-log';
import { type RequesterHash } from '../rows/requester-hash';

export class NameCache {
  readonly hasher: NameHasher;
  /** The observation of each name that `load` has found or `set` has assigned. */
  private readonly observationByName = new Map<string, number>();
  /** The assignments since the last `flush`, which the log still lacks. */
  private readonly unwritten = new Map<string, number>();

  /** @param oldestId `load` ignores the names of observations with lower ids */
  constructor(
    private readonly log: NameLog,
    private readonly hash: RequesterHash,
    private readonly oldestId: number,
  ) {
    this.hasher = new NameHasher(hash);
  }

  get hasUnwritten(): boolean {
    return this.unwritten.size > 0;
  }

  /** Reads these names from the log. A stored observation replaces the one that `get` would have returned. */
  load(names: readonly string[]): void {
    const { log, hasher } = this;
    if (log.hasLegacyNames) this.loadByHash(names, (name) => hashWholeName(this.hash, name));
    const candidates = names.filter((name) => log.mayContainId(hasher.getIdPrefix(name)));
    this.loadByHash(candidates, (name) => hasher.hashName(name));
  }

  /** Never reads the log, so a stored name is absent until it has been loaded. */
  get(name: string): number | undefined {
    return this.observationByName.get(name);
  }

  has(name: string): boolean {
    return this.observationByName.has(name);
  }

  set(name: string, observation: number): void {
    this.observationByName.set(name, observation);
    this.unwritten.set(name, observation);
  }

  /** Appends the assigned names to the log, with one entry for each observation. They also remain in the cache. */
  flush(nowMs: number): void {
    const entries = new Map<number, { observation: number; atMs: number; names: string[]; scoreNames: number }>();
    for (const [name, observation] of this.unwritten) {
      const entry = entries.get(observation) ?? { observation, atMs: nowMs, names: [], scoreNames: 0 };
      const hashed = this.hasher.hashName(name);
      if (isScoreName(name)) entry.names.splice(entry.scoreNames++, 0, hashed);
      else entry.names.push(hashed);
      entries.set(observation, entry);
    }
    this.log.append([...entries.values()]);
    this.unwritten.clear();
  }

  private loadByHash(names: readonly string[], hashName: (name: string) => string): void {
    this.log.find(names.map(hashName), this.oldestId).forEach((observation, i) => {
      if (observation !== undefined) this.observationByName.set(names[i], observation);
    });
  }
}
