/** Finds the requests that the names of a batch's reports refer to, and links the reports of one call. */
import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { isScoreName } from '@secagg/gateway-formats/rows';
import { hashWholeName, NameHasher } from './name-hasher';
import { type NameLog } from './name-log';
import { type RequesterHash } from '../rows/requester-hash';

/** A further report of a call that already has an observation. */
export interface Duplicate {
  /** Absent if the report is a skipped span, which only connects other reports. */
  readonly ids?: RequestIds;
  readonly quality: number | undefined;
  /** The observation that stands for the call. */
  readonly kept: number;
  /** Other observations that this report shows to be the same call. */
  readonly surplus: readonly number[];
}

/** A batch of reports. One statement looks up all their names, and another stores them. */
export class KnownNames {
  /** Maps each known name to its observation id. */
  private readonly known = new Map<string, number>();
  private readonly added = new Map<string, number>();
  private readonly mergedInto = new Map<number, number>();
  private readonly duplicates: Duplicate[] = [];
  readonly hasher: NameHasher;

  constructor(
    private readonly log: NameLog,
    private readonly hash: RequesterHash,
    private readonly oldestId: number,
    names: readonly string[],
    private readonly absorb: (duplicate: Duplicate) => void,
  ) {
    this.hasher = new NameHasher(hash);
    this.lookUp(names);
  }

  /** Returns the observation of the first known name. */
  first(names: readonly string[]): number | undefined {
    let observation: number | undefined;
    for (const name of names) observation ??= this.known.get(name);
    return observation === undefined ? undefined : this.followMerges(observation);
  }

  /**
   * If the call was reported before, links this report to the call's observation and returns true. If the report
   * connects several observations, as the middle of three nested spans can, `write` withdraws all but one.
   * @param quality the score that this report carries, which is passed on to the observation of the call
   */
  linkIfDuplicate(ids: RequestIds, quality?: number): boolean {
    const earlier = this.first([ids.own]);
    if (earlier !== undefined) {
      this.addMissingNames(ids, earlier);
      return true;
    }
    const linked = this.linkedObservations(ids);
    if (linked.length === 0) return false;
    const [kept, ...surplus] = linked;
    for (const observation of surplus) this.mergedInto.set(observation, kept);
    this.put(ids, kept);
    this.duplicates.push({ ids, quality, kept, surplus });
    return true;
  }

  /** Makes `write` withdraw `surplus`, which has turned out to be the same call as `kept`. */
  merge(kept: number, surplus: number): void {
    this.mergedInto.set(surplus, kept);
    this.duplicates.push({ quality: undefined, kept, surplus: [surplus] });
  }

  /** Returns true if a link connects this report to an earlier one. */
  isLinked(ids: RequestIds): boolean {
    return this.linkedObservations(ids).length > 0;
  }

  put({ own, others, links = [] }: RequestIds, observation: number): void {
    // The name of a link stays with the first report that had it.
    const free = links.map(({ name }) => name).filter((name) => !this.known.has(name));
    for (const name of [own, ...others, ...free]) this.putName(name, observation);
  }

  putName(name: string, observation: number): void {
    this.known.set(name, observation);
    this.added.set(name, observation);
  }

  /** Must run after the observations are added, in the same transaction. */
  write(nowMs: number): void {
    if (this.added.size === 0 && this.duplicates.length === 0) return;
    const entries = new Map<number, { observation: number; atMs: number; names: string[]; scoreNames: number }>();
    for (const [name, observation] of this.added) {
      const entry = entries.get(observation) ?? { observation, atMs: nowMs, names: [], scoreNames: 0 };
      const hashed = this.hasher.hashName(name);
      if (isScoreName(name)) entry.names.splice(entry.scoreNames++, 0, hashed);
      else entry.names.push(hashed);
      entries.set(observation, entry);
    }
    this.log.append([...entries.values()]);
    this.added.clear();
    for (const duplicate of this.duplicates.splice(0)) {
      // Skipped spans can form a chain of merges, each of which would otherwise move all earlier names again.
      const kept = duplicate.ids ? duplicate.kept : this.followMerges(duplicate.kept);
      this.absorb({ ...duplicate, kept });
    }
  }

  /** Reads these names from the store, so that {@link first} finds them. */
  lookUp(names: readonly string[]): void {
    const { log, hasher } = this;
    if (log.hasLegacyNames) this.find(names, (name) => hashWholeName(this.hash, name));
    const candidates = names.filter((name) => log.mayContainId(hasher.getIdPrefix(name)));
    this.find(candidates, (name) => hasher.hashName(name));
  }

  /** Returns the observation that remains after this batch's merges, and shortens the path for later calls. */
  private followMerges(observation: number): number {
    const path: number[] = [];
    let last = observation;
    for (let next = this.mergedInto.get(last); next !== undefined; next = this.mergedInto.get(last)) {
      path.push(last);
      last = next;
    }
    for (const merged of path) this.mergedInto.set(merged, last);
    return last;
  }

  private find(names: readonly string[], hashName: (name: string) => string): void {
    this.log.find(names.map(hashName), this.oldestId).forEach((observation, i) => {
      if (observation !== undefined) this.known.set(names[i], observation);
    });
  }

  /** LiteLLM's log and the hook give a call the same id, but only the hook reports the ids that scores refer to. */
  private addMissingNames(ids: RequestIds, kept: number): void {
    const listMissing = (): string[] => ids.others.filter((name) => !this.known.has(name));
    this.lookUp(listMissing());
    const others = listMissing();
    if (others.length === 0) return;
    this.put({ ...ids, others, links: [] }, kept);
    this.duplicates.push({ ids, quality: undefined, kept, surplus: [] });
  }

  /** Returns the observations that these links connect to: the preferred one first, then the oldest. */
  private linkedObservations({ links = [] }: RequestIds): number[] {
    const observations = new Set<number>();
    let preferred: number | undefined;
    for (const { rivals, partners, isExact, isPreferred } of links) {
      const partner = this.first(partners);
      if (partner === undefined || this.first(rivals) !== undefined) continue;
      observations.add(partner);
      if (isPreferred) preferred ??= partner;
      if (isExact) break;
    }
    return [...observations].sort((a, b) => Number(b === preferred) - Number(a === preferred) || a - b);
  }
}
