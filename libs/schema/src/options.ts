/** Detects unknown keys in the options of the documented API (docs/design/adr/0218-unknown-options.md). */
import { checkObject, createTypeError } from './bytes';
import { SecaggError } from './problems';

/** An option is `sensitive` if it affects privacy or saves state, so that ignoring it could do harm. */
type OptionKind = 'sensitive' | 'plain';

/** Has every key of `T`, so that a new option does not compile until it is listed. An object can list its own keys. */
export type OptionList<T> = { readonly [Key in keyof T]-?: OptionKind | OptionList<NonNullable<T[Key]>> };

export interface OptionRules {
  /** Rejects every unknown key. Setting it for a released function needs an upgrade step. */
  readonly isStrict?: boolean;
  /** Maps other names that users try to the paths of the options that they mean. */
  readonly aliases?: Readonly<Record<string, string>>;
}

interface AnyList {
  readonly [name: string]: OptionKind | AnyList;
}
type Values = Readonly<Record<string, unknown>>;

interface Key {
  /** The path of the enclosing object, which is empty at the top level. */
  readonly parent: string;
  readonly name: string;
  readonly isGiven: boolean;
}

interface KnownKey extends Key {
  readonly isSensitive: boolean;
}

/** At another level, a shorter name must match exactly, because `site` is not a misplaced and misspelt `committee.size`. */
const MIN_DISTINCTIVE_LENGTH = 6;
const MAX_WARNINGS = 1000;
const warnings = new Set<string>();

const getPath = ({ parent, name }: Pick<Key, 'parent' | 'name'>): string => (parent ? `${parent}.${name}` : name);
const normalise = (name: string): string => name.toLowerCase().replace(/[^a-z0-9]/g, '');

const isSensitive = (entry: OptionKind | AnyList): boolean =>
  typeof entry === 'string' ? entry === 'sensitive' : Object.values(entry).some(isSensitive);

/** Returns whether two names differ only in case, in separators, and in one letter or one swap of adjacent letters. */
function resembles(key: string, name: string): boolean {
  let [a, b] = [normalise(key), normalise(name)];
  while (a && a[0] === b[0]) [a, b] = [a.slice(1), b.slice(1)];
  while (a && a.at(-1) === b.at(-1)) [a, b] = [a.slice(0, -1), b.slice(0, -1)];
  return (a.length <= 1 && b.length <= 1) || (a.length === 2 && b === a[1] + a[0]);
}

function listKnownKeys(values: Values | undefined, list: AnyList, parent = ''): KnownKey[] {
  return Object.entries(list).flatMap(([name, entry]) => [
    { parent, name, isGiven: values?.[name] !== undefined, isSensitive: isSensitive(entry) },
    ...(typeof entry === 'string' ? [] : listKnownKeys(values?.[name] as Values, entry, getPath({ parent, name }))),
  ]);
}

function listUnknownKeys(values: unknown, list: AnyList, parent = ''): Key[] {
  // `condition && { ... }` gives false.
  if (values === undefined || values === null || values === false) return [];
  if (typeof values !== 'object') {
    // `texts.map(parseSignal)` passes an index as the options, which is harmless.
    if (!isSensitive(list)) return [];
    throw createTypeError(parent || 'options', `an object with ${Object.keys(list).join(', ')}`, values);
  }
  return Object.entries(values).flatMap(([name, value]) => {
    if (!Object.hasOwn(list, name)) return [{ parent, name, isGiven: value !== undefined }];
    const entry = list[name];
    return typeof entry === 'string' ? [] : listUnknownKeys(value, entry, getPath({ parent, name }));
  });
}

/** Returns the option at any level that a key resembles, unless that option was also given. */
function findMeant(key: Key, known: readonly KnownKey[], aliases: OptionRules['aliases'] = {}): KnownKey | undefined {
  const similar = known.filter((option) => {
    const path = getPath(option);
    const names = [option.name, path, ...Object.keys(aliases).filter((alias) => aliases[alias] === path)];
    return names.some((name) =>
      option.parent === key.parent || name.length >= MIN_DISTINCTIVE_LENGTH
        ? resembles(key.name, name)
        : normalise(key.name) === normalise(name),
    );
  });
  if (similar.some(({ isGiven }) => isGiven)) return undefined;
  return (
    similar.find(({ parent }) => parent === key.parent) ?? similar.find((option) => option.isSensitive) ?? similar.at(0)
  );
}

/** Emits a process warning, unless this process has already reported the problem. */
export function warnOnce(problem: string, advice: string, code = 'secagg_unknown_option'): void {
  if (warnings.has(problem) || warnings.size >= MAX_WARNINGS) return;
  warnings.add(problem);
  const message = `${problem}; ${advice}`;
  // Browsers and edge workers have no process.
  const { process: host } = globalThis as { process?: { emitWarning?(text: string, options: object): void } };
  if (host?.emitWarning) host.emitWarning(message, { code });
  else console.warn(message);
}

/**
 * Emits one process warning for each unknown key, at any level. Messages never contain the values.
 * @param caller Names the function in messages.
 * @throws SecaggError `invalid` if the options are missing, or if an unknown key resembles a sensitive option that was
 * not given. `details.path` names the key.
 */
export function checkOptions<T>(caller: string, options: unknown, list: OptionList<T>, rules: OptionRules = {}): void {
  if (options === undefined || options === null) checkObject('options', options);
  const unknown = listUnknownKeys(options, list);
  if (unknown.length === 0) return;
  const known = listKnownKeys(options as Values, list);
  const findings = unknown.map((key) => {
    const meant = findMeant(key, known, rules.aliases);
    const path = getPath(key).slice(0, 80);
    return {
      path,
      problem: `unknown option ${JSON.stringify(path)} of ${caller}`,
      advice: meant ? `use ${getPath(meant)}` : 'check its spelling, or remove it',
      isHarmful: key.isGiven && meant?.isSensitive === true,
    };
  });
  const rejected = findings.find(({ isHarmful }) => isHarmful || rules.isStrict);
  if (rejected) throw new SecaggError('invalid', `${rejected.problem}; ${rejected.advice}`, { path: rejected.path });
  for (const { problem, advice } of findings) warnOnce(problem, advice);
}
