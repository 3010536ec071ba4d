/** Reports which waiting observations and signals the latest round's catalogue lists, or else the planned one. */
import { type NameReport } from '@secagg/client';
import { type Aliases, createAliases, MAX_RULES, NO_ALIASES, parseAliases } from '@secagg/gateway-formats/aliases';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { decodeText, parseJson, type Step } from '@secagg/host';
import { compareKeys, joinKey, signalKeySchema, splitSignalKey, withoutNulls } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type NameCounts } from './messages';

const KEYS_SHOWN = 10_000;
const KEYS_PER_STEP = 100;

/** Waiting observations already use the fleet's names, so no aliases are applied by default. */
const NONE = createAliases(NO_ALIASES);

export class WaitingNames {
  planned: ReadonlySet<string> | undefined;

  constructor(private readonly tables: Pick<ObservationTables, 'observations' | 'localSignal' | 'catalogue'>) {}

  /** Returns true if the announced or planned catalogue lists the key, and false if no catalogue is known. */
  isListed(key: string): boolean {
    const { catalogue } = this.tables;
    return catalogue.isKnown ? catalogue.lists(key) : this.planned?.has(key) === true;
  }

  counts(): NameCounts {
    const { observations } = this.tables;
    const { waiting } = observations.counts();
    const kind = this.kind();
    const listed = kind === 'announced' ? observations.countListed() : this.countPlanned();
    const counts = { catalogue: kind, listed, unlisted: waiting - listed };
    for (const [key, requests] of this.tables.localSignal.countByKey())
      counts[this.isListed(key) ? 'listed' : 'unlisted'] += requests;
    return counts;
  }

  /** Returns the pairs outside the announced catalogue that have the most waiting requests. */
  listUnlisted(limit: number): KeyCount[] {
    const { observations, localSignal, catalogue } = this.tables;
    const signalled = localSignal.countByKey().filter(([key]) => !catalogue.lists(key));
    return selectLargest([...observations.listUnlisted(limit), ...signalled], limit);
  }

  /**
   * @param body aliases to preview, without renaming anything
   * @throws SecaggError `malformed` or `invalid` if the aliases are invalid
   */
  report(body?: Uint8Array): Step<Uint8Array> {
    const aliases = body ? parseAliasBody(body) : NONE;
    const kind = this.kind();
    const explainer = new NameExplainer(
      kind === 'announced' ? this.tables.catalogue.list() : this.planned && [...this.planned],
      aliases,
    );
    const { observations, localSignal } = this.tables;
    const waiting = selectLargest([...observations.waitingByKey(KEYS_SHOWN), ...localSignal.countByKey()], KEYS_SHOWN);
    return () => {
      for (const [key, count] of waiting.splice(0, KEYS_PER_STEP)) explainer.add(key, count);
      if (waiting.length > 0) return undefined;
      return { done: new Uint8Array(Buffer.from(JSON.stringify({ catalogue: kind, ...explainer.report() }))) };
    };
  }

  private kind(): NameCounts['catalogue'] {
    if (this.tables.catalogue.isKnown) return 'announced';
    return this.planned ? 'planned' : null;
  }

  private countPlanned(): number {
    const { planned } = this;
    if (!planned) return 0;
    const waiting = this.tables.observations.waitingByKey(KEYS_SHOWN);
    return waiting.reduce((sum, [key, count]) => (planned.has(key) ? sum + count : sum), 0);
  }
}

type KeyCount = [key: string, requests: number];

/** Adds up the counts of equal keys, and returns the largest totals. */
function selectLargest(counts: readonly KeyCount[], limit: number): KeyCount[] {
  const totals = new Map<string, number>();
  for (const [key, count] of counts) totals.set(key, (totals.get(key) ?? 0) + count);
  return [...totals].sort((a, b) => b[1] - a[1]).slice(0, limit);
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
  ) {
    this.known = catalogue && new KnownNames(catalogue.filter((key) => !isWatchKey(key)));
  }

  add(key: string, waiting: number): void {
    if (!isWatchKey(key)) this.keys.push({ key, waiting, ...judge(key, this.known, this.aliases) });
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

function judge(key: string, known: KnownNames | undefined, aliases: Aliases): Judgement {
  if (!signalKeySchema.safeParse(key).success) return { counts_as: key, verdict: 'no_key' };
  const { model, task } = splitSignalKey(key);
  const [ownModel, ownTask] = [aliases.model(model), aliases.task(task)];
  const name = joinKey(ownModel, ownTask);
  if (ownTask.includes(':')) return { counts_as: name, verdict: 'no_key' };
  if (!known) return { counts_as: name, verdict: 'no_catalogue' };
  if (known.keys.has(name)) return { counts_as: name, verdict: 'listed' };
  const nearest = known.nearest(ownModel, ownTask);
  return { counts_as: name, verdict: known.verdict(ownModel, ownTask), ...(nearest === undefined ? {} : { nearest }) };
}

class KnownNames {
  readonly keys: ReadonlySet<string>;
  readonly models: ReadonlySet<string>;
  readonly tasks: ReadonlySet<string>;
  private readonly bySketch: ReadonlyMap<string, string>;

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

  nearest(model: string, task: string): string | undefined {
    return this.bySketch.get(joinKey(normaliseName(model), normaliseName(task)));
  }
}
