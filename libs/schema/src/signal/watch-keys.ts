/**
 * Catalogue keys that announce a fleet's watched pairs and its judge. They are ordinary keys with a reserved task, so
 * nodes that predate them contribute only noise to them. The model part is a JSON array, which is unambiguous for any
 * name and never equals the name of a real model.
 *
 * Hashes would allow longer names, but a transcript would then no longer name the models.
 */
import { SecaggError } from '../problems';
import { compareKeys, joinKey, MAX_KEY_LENGTH, modelSchema } from './key';

const PAIR_TASK = 'secagg.watch';
const JUDGE_TASK = 'secagg.judge';
const PAIR_SUFFIX = joinKey('', PAIR_TASK);
const JUDGE_SUFFIX = joinKey('', JUDGE_TASK);

/** Every added model divides the same comparisons among more pairs. Eight models have 28 pairs. */
const MAX_WATCHED_MODELS = 8;
/** The most keys that `buildWatchKeys` returns: one for each pair, and one for the judge. */
export const MAX_WATCH_KEYS = (MAX_WATCHED_MODELS * (MAX_WATCHED_MODELS - 1)) / 2 + 1;

/** A comparison has the quality 1 if `first` wins, 0 if `second` wins, and 0.5 otherwise. */
export interface WatchedPair {
  readonly key: string;
  /** Sorts before `second` by UTF-16 code unit. */
  readonly first: string;
  readonly second: string;
}

export interface WatchList {
  readonly pairs: readonly WatchedPair[];
  /** The models of all pairs, sorted. */
  readonly models: readonly string[];
  readonly judge?: string;
}

/** Returns true if the key has a reserved task, even if the key is malformed. Such a key never describes traffic. */
export const isWatchKey = (key: string): boolean => key.endsWith(PAIR_SUFFIX) || key.endsWith(JUDGE_SUFFIX);
export const isWatchTask = (task: string): boolean => task === PAIR_TASK || task === JUDGE_TASK;

function reject(message: string): never {
  throw new SecaggError('invalid', message, { path: 'watch' });
}

const isModel = (name: unknown): name is string => modelSchema.safeParse(name).success;

function buildKey(models: readonly string[], suffix: string): string {
  const key = JSON.stringify(models) + suffix;
  const excess = key.length - MAX_KEY_LENGTH;
  if (excess > 0)
    reject(`${models.join(' and ')}: ${excess} characters too long to watch; use shorter names and model aliases`);
  if (!models.every((model) => isModel(model) && model === model.trim()))
    reject('a watched model or judge must have a name without control characters or surrounding white space');
  return key;
}

/**
 * Returns the sorted keys for every pair of `models`, and for the judge. The order of `models` does not matter.
 * @throws `invalid` unless there are 2 to 8 different models, and the names of every pair fit into a key.
 */
export function buildWatchKeys(models: readonly string[], judge?: string): string[] {
  const sorted = [...models].sort(compareKeys);
  const repeated = sorted.find((model, index) => model === sorted[index - 1]);
  if (repeated !== undefined) reject(`the watched model ${repeated} is listed twice`);
  if (sorted.length < 2 || sorted.length > MAX_WATCHED_MODELS)
    reject(`expected 2 to ${MAX_WATCHED_MODELS} watched models to compare with each other, got ${sorted.length}`);
  const keys = sorted.flatMap((first, index) =>
    sorted.slice(index + 1).map((second) => buildKey([first, second], PAIR_SUFFIX)),
  );
  return [...keys, ...(judge === undefined ? [] : [buildKey([judge], JUDGE_SUFFIX)])].sort(compareKeys);
}

/** Accepts only the spelling of `buildKey`, so that a catalogue cannot list a pair twice. */
function parseModels(key: string, suffix: string): string[] {
  if (!key.endsWith(suffix)) return [];
  try {
    const models: unknown = JSON.parse(key.slice(0, -suffix.length));
    return Array.isArray(models) && models.every(isModel) && JSON.stringify(models) + suffix === key ? models : [];
  } catch {
    return [];
  }
}

/** Reads the watched pairs and the judge from a catalogue, and ignores all other keys. */
export function parseWatchKeys(keys: Iterable<string>): WatchList {
  const reserved = [...keys].filter(isWatchKey);
  const pairs = reserved.flatMap((key) => {
    const models = parseModels(key, PAIR_SUFFIX);
    const [first, second] = models;
    return models.length === 2 && first < second ? [{ key, first, second }] : [];
  });
  const models = [...new Set(pairs.flatMap(({ first, second }) => [first, second]))].sort(compareKeys);
  const judge = reserved.map((key) => parseModels(key, JUDGE_SUFFIX)).find(({ length }) => length === 1)?.[0];
  return { pairs, models, ...(judge !== undefined && { judge }) };
}
