/**
 * Explains whether the fleet lists a reported model–task pair, and suggests the listed pair that the gateway may have
 * meant. A suggestion can be wrong, so the node only shows it to its owner.
 */
import { type NameReport } from '@secagg/client';
import { type Aliases, createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { splitSignalKey } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { compareKeys, joinKey, signalKeySchema } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { renameServedKey } from '../../store/observations/rows/served-keys';
import { type NearMatch } from '../../conditions/name-conditions';
import { HostNames } from './host-names';

/** Leaves every name unchanged. Use it for names to which the aliases have already been applied. */
export const IDENTITY_ALIASES = createAliases(NO_ALIASES);

type ExplainedKey = NameReport['keys'][number];
type Classification = Pick<ExplainedKey, 'counts_as' | 'verdict' | 'nearest'>;

/** Indexes the model–task pairs that the fleet lists. */
export class ListedNames {
  readonly keys: ReadonlySet<string>;
  readonly models: ReadonlySet<string>;
  readonly tasks: ReadonlySet<string>;
  private readonly byNormalisedKey: ReadonlyMap<string, string>;
  /** This index is built when a suggestion first needs it. */
  private hostNames: HostNames | undefined;

  constructor(catalogue: readonly string[]) {
    // The keys of shared comparisons never describe a gateway's traffic.
    const keys = catalogue.filter((key) => !isWatchKey(key));
    const pairs = keys.map(splitSignalKey);
    this.keys = new Set(keys);
    this.models = new Set(pairs.map(({ model }) => model));
    this.tasks = new Set(pairs.map(({ task }) => task));
    this.byNormalisedKey = new Map(pairs.map(({ model, task }, index) => [normaliseKey(model, task), keys[index]]));
  }

  /** Names the part of an unlisted pair that the fleet lacks. */
  findMissingPart(model: string, task: string): ExplainedKey['verdict'] {
    if (!this.models.has(model)) return 'unknown_model';
    if (!this.tasks.has(task)) return 'unknown_task';
    return 'unknown_pair';
  }

  /** Returns the listed pair that an unlisted pair resembles. A different spelling takes precedence over a guess. */
  findNearest(model: string, task: string, hasSignedPairs: boolean): string | undefined {
    const respelled = this.findRespelledPair(model, task, hasSignedPairs);
    if (respelled !== undefined) return respelled;
    const hostedModel = this.guessHostedModel(model);
    return hostedModel === undefined ? undefined : this.findRespelledPair(hostedModel, task, hasSignedPairs);
  }

  /** Returns the listed pair that differs only in spelling, such as in case, punctuation or a provider's affixes. */
  private findRespelledPair(model: string, task: string, hasSignedPairs: boolean): string | undefined {
    const sameTask = this.byNormalisedKey.get(normaliseKey(model, task));
    if (sameTask !== undefined) return sameTask;
    // With signed pairs, an unlisted task counts as the general task.
    return hasSignedPairs ? this.byNormalisedKey.get(normaliseKey(model, GENERAL_TASK)) : undefined;
  }

  /** Guesses which listed model a host's name stands for. A name that is itself listed needs no guess. */
  private guessHostedModel(name: string): string | undefined {
    if (this.models.has(name)) return undefined;
    this.hostNames ??= new HostNames(this.models);
    return this.hostNames.findModel(name);
  }
}

const normaliseKey = (model: string, task: string): string => joinKey(normaliseName(model), normaliseName(task));

/** Classifies keys one at a time, because a node may have thousands and alias patterns are slow to match. */
export class NameExplainer {
  private readonly listed: ListedNames | undefined;
  private readonly keys: ExplainedKey[] = [];

  /**
   * @param catalogue the fleet's keys, or undefined if the node does not know them yet
   * @param matcher undefined unless the policy signs pairs
   */
  constructor(
    catalogue: readonly string[] | undefined,
    private readonly aliases: Aliases,
    private readonly matcher?: PairMatcher,
  ) {
    this.listed = catalogue && new ListedNames(catalogue);
  }

  /**
   * Adds a key to the report.
   * @param key the pair with the gateway's label
   * @param waiting the number of waiting requests
   * @param servedKey the pair with the model behind that label
   * @param keyIsAnswer 1 if the label came from the model's response
   */
  add(key: string, waiting: number, servedKey = key, keyIsAnswer: 0 | 1 = 0): void {
    if (isWatchKey(key)) return;
    const { listed, aliases, matcher } = this;
    // This is the served key with the aliases applied, or null if the requests count under their label.
    const renamedKey = servedKey === key ? null : renameServedKey(aliases, { key, servedKey, keyIsAnswer, waiting });
    const classification =
      renamedKey === null
        ? classifyKey(key, listed, aliases, matcher)
        : classifyKey(renamedKey, listed, IDENTITY_ALIASES, matcher);
    this.keys.push({ key, waiting, ...classification });
  }

  /** Returns the totals, and the keys in descending order of their waiting requests. */
  report() {
    const { listed } = this;
    const keys = [...this.keys].sort((a, b) => b.waiting - a.waiting || compareKeys(a.key, b.key));
    return {
      catalogue_known: listed !== undefined,
      listed: sumWaiting(keys.filter(({ verdict }) => verdict === 'listed')),
      unlisted: sumWaiting(keys.filter(({ verdict }) => verdict !== 'listed')),
      keys,
      ...(listed && { models: [...listed.models], tasks: [...listed.tasks] }),
    };
  }
}

const sumWaiting = (keys: readonly ExplainedKey[]): number => keys.reduce((sum, { waiting }) => sum + waiting, 0);

/** Applies the aliases to a key, and decides whether a round would count it. */
function classifyKey(
  key: string,
  listed: ListedNames | undefined,
  aliases: Aliases,
  matcher: PairMatcher | undefined,
): Classification {
  if (!signalKeySchema.safeParse(key).success) return { counts_as: key, verdict: 'no_key' };

  const reported = splitSignalKey(key);
  const model = aliases.model(reported.model);
  const task = aliases.task(reported.task);
  const renamedKey = joinKey(model, task);
  // A key is split at its last colon, so a task that contains one cannot form a key.
  if (task.includes(':')) return { counts_as: renamedKey, verdict: 'no_key' };
  if (!listed) return { counts_as: renamedKey, verdict: 'no_catalogue' };

  // With signed pairs, a round also accepts other spellings of a listed pair.
  const matchedKey = matcher?.matchKey(renamedKey) ?? renamedKey;
  if (listed.keys.has(matchedKey)) return { counts_as: matchedKey, verdict: 'listed' };

  const verdict = listed.findMissingPart(model, task);
  const nearest = listed.findNearest(model, task, matcher !== undefined);
  return { counts_as: renamedKey, verdict, ...(nearest !== undefined && { nearest }) };
}

/** Returns the listed pair that an unlisted key resembles, with the aliases that would map the key to that pair. */
export function findNearMatch(
  key: string,
  listed: ListedNames,
  matcher: PairMatcher | undefined,
): NearMatch | undefined {
  const { nearest } = classifyKey(key, listed, IDENTITY_ALIASES, matcher);
  if (nearest === undefined) return undefined;

  const own = splitSignalKey(key);
  const fleet = splitSignalKey(nearest);
  const needsModelAlias = own.model !== fleet.model;
  // If the tasks differ in more than spelling, the nearest pair has the general task, which needs no alias.
  const needsTaskAlias = own.task !== fleet.task && isSameName(own.task, fleet.task);
  const aliases = {
    ...(needsModelAlias && { models: { [own.model]: fleet.model } }),
    ...(needsTaskAlias && { tasks: { [own.task]: fleet.task } }),
  };
  return { key, nearest, aliases, isSpelling: isSameName(own.model, fleet.model) };
}

/** Returns true if two names differ at most in spelling. */
const isSameName = (a: string, b: string): boolean => normaliseName(a) === normaliseName(b);
