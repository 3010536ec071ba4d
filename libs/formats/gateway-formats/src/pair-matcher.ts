/**
 * Finds the signed pair under which a reported name counts. The result depends only on that name and the lists.
 *
 * A false match corrupts a result, whereas a missed match is reported, so two different dates never match, and `1.5b`
 * differs from `15b`. Names are matched when a round selects its rows. If a node renamed rows on arrival, a coordinator
 * could delay a policy at all nodes but one, and so isolate that node's requests.
 */
import { type RoundLayout, splitSignalKey } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { foldName, parseModelId } from './normalise-name';

const CACHED_KEYS = 10_000;

function indexNames(names: readonly string[], normalise: (name: string) => string): Map<string, string[]> {
  const index = new Map<string, string[]>();
  for (const name of names) {
    const form = normalise(name);
    index.set(form, [...(index.get(form) ?? []), name]);
  }
  return index;
}

const findOnly = (names: readonly string[]): string | undefined => (names.length === 1 ? names[0] : undefined);

export class PairMatcher {
  private readonly models: ReadonlyMap<string, readonly string[]>;
  private readonly tasks: ReadonlyMap<string, readonly string[]>;
  private readonly cache = new Map<string, string>();
  private readonly modelCache = new Map<string, string | undefined>();
  private capacity = CACHED_KEYS;

  /** @param countKeysInUse returns the number of keys that the caller matches repeatedly, which must all fit in the cache */
  constructor(
    { models, tasks }: Pick<SignedPairs, 'models' | 'tasks'>,
    private readonly countKeysInUse = (): number => 0,
  ) {
    this.models = indexNames(models, (model) => parseModelId(model).name);
    this.tasks = indexNames(tasks, foldName);
  }

  /** Returns the listed model, or undefined if none or several match. Two different dates never match. */
  matchModel(model: string): string | undefined {
    const { name, date } = parseModelId(model);
    const similar = this.models.get(name) ?? [];
    if (similar.includes(model)) return model;
    if (name === '') return undefined;
    const selectByDate = (wanted?: string): string[] => similar.filter((id) => parseModelId(id).date === wanted);
    const sameDate = selectByDate(date);
    if (sameDate.length > 0) return findOnly(sameDate);
    return findOnly(date === undefined ? similar : selectByDate());
  }

  /** Returns the key of the listed pair. The key of a comparison or of an unlisted model is returned unchanged. */
  matchKey(key: string): string {
    const cached = this.cache.get(key);
    if (cached !== undefined) return cached;
    const reported = splitKey(key);
    const model = isWatchKey(key) ? undefined : this.matchCachedModel(reported.model);
    const matched = model === undefined ? key : joinKey(model, this.matchTask(reported.task));
    if (this.cache.size >= this.capacity) this.growOrClearCache();
    this.cache.set(key, matched);
    return matched;
  }

  private growOrClearCache(): void {
    this.capacity = Math.max(CACHED_KEYS, 2 * this.countKeysInUse());
    // The margin prevents another count after only a few keys.
    if (this.cache.size >= 0.75 * this.capacity) this.cache.clear();
  }

  /** Matches a model only once, even if each of its requests has another task label. */
  private matchCachedModel(model: string): string | undefined {
    if (this.modelCache.has(model)) return this.modelCache.get(model);
    const matched = this.matchModel(model);
    if (this.modelCache.size >= CACHED_KEYS) this.modelCache.clear();
    this.modelCache.set(model, matched);
    return matched;
  }

  private matchTask(task: string): string {
    const name = foldName(task);
    const similar = this.tasks.get(name) ?? [];
    if (similar.includes(task)) return task;
    return (name === '' ? undefined : findOnly(similar)) ?? GENERAL_TASK;
  }
}

/**
 * Returns the function that renames keys for a verified round. With signed pairs, the round's keys are those of its
 * policy, so all its routers match alike. Other rounds rename nothing.
 */
export function createRoundMatcher(
  layout: Pick<RoundLayout, 'keys' | 'max_requests_per_pair'>,
): (key: string) => string {
  if (layout.max_requests_per_pair === undefined) return (key) => key;
  const pairs = layout.keys.filter((key) => !isWatchKey(key)).map(splitSignalKey);
  const listNames = (part: 'model' | 'task'): string[] => [...new Set(pairs.map((pair) => pair[part]))];
  const matcher = new PairMatcher({ models: listNames('model'), tasks: listNames('task') });
  return (key) => matcher.matchKey(key);
}
