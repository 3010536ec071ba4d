/** Reports which waiting observations and signals match the signed pairs, or else the latest or planned catalogue. */
import { type NameReport } from '@secagg/client';
import { type Aliases, createAliases, MAX_RULES, NO_ALIASES, parseAliases } from '@secagg/gateway-formats/aliases';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { decodeText, parseJson, type Step } from '@secagg/host';
import { compareKeys, joinKey, signalKeySchema, splitSignalKey, withoutNulls } from '@secagg/schema';
import { GENERAL_TASK, isWatchKey, listSignedKeys } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { renameServedKey, type ServedCount } from '../../store/observations/served-keys';
import { type NearMatch } from '../../warnings/name-conditions';
import { HostNames } from './host-names';
import { LastResult } from './last-result';
import { type NameCounts, type StoreStatus } from './messages';

const KEYS_SHOWN = 10_000;
const MISSING_KEYS_SHOWN = 100;
const KEYS_PER_STEP = 100;

/** Waiting observations already use the fleet's names, so no aliases are applied by default. */
const NONE = createAliases(NO_ALIASES);

export class WaitingNames {
  planned: ReadonlySet<string> | undefined;
  private readonly signalCounts = new LastResult<SignalCounts>();
  private readonly knownNames = new LastResult<KnownNames>();

  constructor(
    private readonly tables: Pick<ObservationTables, 'observations' | 'localSignal' | 'catalogue' | 'buckets'>,
  ) {}

  /** Returns true if the announced or planned catalogue lists the key, and false if no catalogue is known. */
  isListed(key: string): boolean {
    const { catalogue } = this.tables;
    return catalogue.isKnown ? catalogue.lists(key) : this.planned?.has(key) === true;
  }

  describe(): NameStatus & Pick<StoreStatus, 'nearMatch'> {
    const status = this.tables.buckets.signed ? this.describeSigned() : this.describeCatalogue();
    return { ...status, nearMatch: this.findNearMatch(status.missingKeys) };
  }

  /** Counts the waiting observations that the signed pairs or the announced catalogue lack. */
  countUnlisted(): number {
    const { observations, catalogue, buckets } = this.tables;
    if (buckets.signed) return this.describeSigned().unlisted;
    return catalogue.isKnown ? observations.counts().waiting - observations.countListed() : 0;
  }

  counts(): NameCounts {
    const { observations } = this.tables;
    const { waiting } = observations.counts();
    const kind = this.kind();
    const listed = kind === 'announced' ? observations.countListed() : this.countPlanned();
    const signals = this.countSignals();
    return { catalogue: kind, listed: listed + signals.listed, unlisted: waiting - listed + signals.unlisted };
  }

  /**
   * @param body aliases to preview, without renaming anything
   * @throws SecaggError `malformed` or `invalid` if the aliases are invalid
   */
  report(body?: Uint8Array): Step<Uint8Array> {
    const aliases = body ? parseAliasBody(body) : NONE;
    const kind = this.kind();
    const explainer = new NameExplainer(this.listKnownKeys(), aliases, this.tables.buckets.matcher);
    const counts = this.listLargest();
    return () => {
      for (const { key, waiting, servedKey, keyIsAnswer } of counts.splice(0, KEYS_PER_STEP))
        explainer.add(key, waiting, servedKey, keyIsAnswer);
      if (counts.length > 0) return undefined;
      return { done: new Uint8Array(Buffer.from(JSON.stringify({ catalogue: kind, ...explainer.report() }))) };
    };
  }

  private findNearMatch(missingKeys: NameStatus['missingKeys']): StoreStatus['nearMatch'] {
    const missing = Object.entries(missingKeys).sort(([, a], [, b]) => b - a);
    if (missing.length === 0) return undefined;
    const listed = this.listKnownKeys() ?? [];
    const known = this.knownNames.get(listed, () => new KnownNames(listed.filter((key) => !isWatchKey(key))));
    const matches = missing.flatMap(([key]) => {
      const { nearest } = judge(key, known, NONE, this.tables.buckets.matcher);
      return nearest === undefined ? [] : describeNearMatch(key, nearest);
    });
    return matches.find(({ isSpelling }) => isSpelling) ?? matches.at(0);
  }

  private describeCatalogue(): NameStatus {
    const { observations, catalogue } = this.tables;
    const missingKeys = catalogue.isKnown ? this.listMissing(observations.listUnlisted(MISSING_KEYS_SHOWN)) : {};
    return { unlisted: this.countUnlisted(), missingKeys, names: this.counts() };
  }

  private describeSigned(): NameStatus {
    const { observations, buckets } = this.tables;
    const rows = observations.served.countWaiting().map(({ servedKey, waiting }): KeyCount => [servedKey, waiting]);
    const missing = rows.filter(([key]) => buckets.isUnlisted(key));
    const unlisted = sumCounts(missing);
    const signals = this.countSignals();
    const listed = sumCounts(rows) - unlisted + signals.listed;
    return {
      unlisted,
      missingKeys: this.listMissing(missing),
      names: { catalogue: this.kind(), listed, unlisted: unlisted + signals.unlisted },
    };
  }

  /** Adds the signals to the unlisted observations, and returns the pairs that have the most waiting requests. */
  private listMissing(observed: readonly KeyCount[]): NameStatus['missingKeys'] {
    const { missing, largest } = this.countSignals();
    const candidates = new Set([...observed, ...largest].map(([key]) => key));
    const signalled = [...candidates].map((key): KeyCount => [key, missing.get(key) ?? 0]);
    return sortByKey(selectLargest([...observed, ...signalled], MISSING_KEYS_SHOWN));
  }

  /** The counts are cached, because every status request and every scrape needs them. */
  private countSignals(): SignalCounts {
    const { localSignal, catalogue, buckets } = this.tables;
    return this.signalCounts.get([localSignal.revision, buckets.signed ?? [catalogue.list(), this.planned]], () => {
      const all = localSignal.countByKey();
      const missing = all.filter(([key]) => (buckets.signed ? buckets.isUnlisted(key) : !this.isListed(key)));
      const unlisted = sumCounts(missing);
      const largest = selectLargest(missing, MISSING_KEYS_SHOWN);
      return { listed: sumCounts(all) - unlisted, unlisted, missing: new Map(missing), largest };
    });
  }

  private listKnownKeys(): readonly string[] | undefined {
    const { catalogue, buckets } = this.tables;
    if (buckets.signed) return listSignedKeys(buckets.signed);
    return catalogue.isKnown ? catalogue.list() : this.planned && [...this.planned];
  }

  private listLargest(): ServedCount[] {
    const { observations, localSignal, buckets } = this.tables;
    const served = buckets.signed ? observations.served.countWaiting() : [];
    const labelled = buckets.signed ? [] : observations.waitingByKey(KEYS_SHOWN);
    return selectLargest([...labelled, ...localSignal.countByKey()], KEYS_SHOWN)
      .map(([key, waiting]): ServedCount => ({ key, servedKey: key, waiting }))
      .concat(served)
      .sort((a, b) => b.waiting - a.waiting)
      .slice(0, KEYS_SHOWN);
  }

  private kind(): NameCounts['catalogue'] {
    if (this.tables.catalogue.isKnown) return 'announced';
    return (this.planned ?? this.tables.buckets.signed) ? 'planned' : null;
  }

  private countPlanned(): number {
    const { planned } = this;
    if (!planned) return 0;
    const waiting = this.tables.observations.waitingByKey(KEYS_SHOWN);
    return waiting.reduce((sum, [key, count]) => (planned.has(key) ? sum + count : sum), 0);
  }
}

type KeyCount = [key: string, requests: number];
type NameStatus = Pick<StoreStatus, 'unlisted' | 'missingKeys' | 'names'>;

interface SignalCounts extends Pick<NameCounts, 'listed' | 'unlisted'> {
  /** The requests of each unlisted pair. */
  readonly missing: ReadonlyMap<string, number>;
  /** The unlisted pairs that have the most requests. */
  readonly largest: readonly KeyCount[];
}

const sumCounts = (counts: readonly KeyCount[]): number => counts.reduce((sum, [, count]) => sum + count, 0);
const sortByKey = (counts: KeyCount[]): Record<string, number> =>
  Object.fromEntries(counts.sort(([a], [b]) => compareKeys(a, b)));

/** Adds up the counts of equal keys, and returns the largest totals. */
function selectLargest(counts: readonly KeyCount[], limit: number): KeyCount[] {
  const totals = new Map<string, number>();
  for (const [key, count] of counts) totals.set(key, (totals.get(key) ?? 0) + count);
  return [...totals].sort((a, b) => b[1] - a[1]).slice(0, limit);
}

function describeNearMatch(key: string, nearest: string): NearMatch {
  const own = splitSignalKey(key);
  const listed = splitSignalKey(nearest);
  const isTaskMisspelled = own.task !== listed.task && normaliseName(own.task) === normaliseName(listed.task);
  const aliases = {
    ...(own.model !== listed.model && { models: { [own.model]: listed.model } }),
    ...(isTaskMisspelled && { tasks: { [own.task]: listed.task } }),
  };
  return { key, nearest, aliases, isSpelling: normaliseName(own.model) === normaliseName(listed.model) };
}

const parseAliasBody = (body: Uint8Array): Aliases =>
  createAliases(parseAliases(withoutNulls(parseJson(decodeText(body), 'the body', MAX_RULES), 2)));

type NamedKey = NameReport['keys'][number];
type Judgement = Pick<NamedKey, 'counts_as' | 'verdict' | 'nearest'>;

/** Classifies keys incrementally, because a node may have thousands and alias patterns are slow to match. */
export class NameExplainer {
  private readonly known: KnownNames | undefined;
  private readonly keys: NamedKey[] = [];

  constructor(
    catalogue: readonly string[] | undefined,
    private readonly aliases: Aliases,
    private readonly matcher?: PairMatcher,
  ) {
    this.known = catalogue && new KnownNames(catalogue.filter((key) => !isWatchKey(key)));
  }

  add(key: string, waiting: number, servedKey = key, keyIsAnswer: 0 | 1 = 0): void {
    if (isWatchKey(key)) return;
    const { known, aliases, matcher } = this;
    const served = servedKey === key ? null : renameServedKey(aliases, { key, servedKey, keyIsAnswer, waiting });
    this.keys.push({ key, waiting, ...judge(served ?? key, known, served === null ? aliases : NONE, matcher) });
  }

  report() {
    const keys = [...this.keys].sort((a, b) => b.waiting - a.waiting || compareKeys(a.key, b.key));
    const total = (wanted: boolean) =>
      keys.filter(({ verdict }) => (verdict === 'listed') === wanted).reduce((sum, { waiting }) => sum + waiting, 0);
    return {
      catalogue_known: this.known !== undefined,
      listed: total(true),
      unlisted: total(false),
      keys,
      ...(this.known && { models: [...this.known.models], tasks: [...this.known.tasks] }),
    };
  }
}

function judge(key: string, known: KnownNames | undefined, aliases: Aliases, matcher?: PairMatcher): Judgement {
  if (!signalKeySchema.safeParse(key).success) return { counts_as: key, verdict: 'no_key' };
  const { model, task } = splitSignalKey(key);
  const ownModel = aliases.model(model);
  const ownTask = aliases.task(task);
  const name = joinKey(ownModel, ownTask);
  if (ownTask.includes(':')) return { counts_as: name, verdict: 'no_key' };
  if (!known) return { counts_as: name, verdict: 'no_catalogue' };
  const matched = matcher?.matchKey(name) ?? name;
  if (known.keys.has(matched)) return { counts_as: matched, verdict: 'listed' };
  // With signed pairs, an unlisted task counts as the general one.
  const findPair = (candidate: string): string | undefined =>
    known.nearest(candidate, ownTask) ?? (matcher && known.nearest(candidate, GENERAL_TASK));
  const nearest = findPair(ownModel) ?? findPair(known.findHostedModel(ownModel) ?? ownModel);
  return { counts_as: name, verdict: known.verdict(ownModel, ownTask), ...(nearest === undefined ? {} : { nearest }) };
}

class KnownNames {
  readonly keys: ReadonlySet<string>;
  readonly models: ReadonlySet<string>;
  readonly tasks: ReadonlySet<string>;
  private readonly bySketch: ReadonlyMap<string, string>;
  private hostNames: HostNames | undefined;

  constructor(catalogue: readonly string[]) {
    const parts = catalogue.map(splitSignalKey);
    this.keys = new Set(catalogue);
    this.models = new Set(parts.map(({ model }) => model));
    this.tasks = new Set(parts.map(({ task }) => task));
    this.bySketch = new Map(
      parts.map(({ model, task }, i) => [joinKey(normaliseName(model), normaliseName(task)), catalogue[i]]),
    );
  }

  verdict(model: string, task: string): NamedKey['verdict'] {
    if (!this.models.has(model)) return 'unknown_model';
    return this.tasks.has(task) ? 'unknown_pair' : 'unknown_task';
  }

  findHostedModel(name: string): string | undefined {
    if (this.models.has(name)) return undefined;
    this.hostNames ??= new HostNames(this.models);
    return this.hostNames.findModel(name);
  }

  nearest(model: string, task: string): string | undefined {
    return this.bySketch.get(joinKey(normaliseName(model), normaliseName(task)));
  }
}
