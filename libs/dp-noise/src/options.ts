/**
 * Detects unknown keys in options. This library imports no other, so it has its own form of the check in
 * `libs/schema/src/options.ts`, for objects without nesting.
 */
import { DpNoiseError } from './errors';
import { assertObject } from './validation';

/** Has every key of `T`. An option is `sensitive` if ignoring it could weaken privacy. */
export type OptionList<T> = { readonly [Key in keyof T]-?: 'sensitive' | 'plain' };

const MAX_WARNINGS = 1000;
const warnings = new Set<string>();

const normalise = (name: string): string => name.toLowerCase().replace(/[^a-z0-9]/g, '');

/** Returns whether two names differ only in case, in separators, and in one letter or one swap of adjacent letters. */
function resembles(key: string, name: string): boolean {
  let [a, b] = [normalise(key), normalise(name)];
  while (a && a[0] === b[0]) [a, b] = [a.slice(1), b.slice(1)];
  while (a && a.at(-1) === b.at(-1)) [a, b] = [a.slice(0, -1), b.slice(0, -1)];
  return (a.length <= 1 && b.length <= 1) || (a.length === 2 && b === a[1] + a[0]);
}

function warnOnce(message: string): void {
  if (warnings.has(message) || warnings.size >= MAX_WARNINGS) return;
  warnings.add(message);
  const { process: host } = globalThis as { process?: { emitWarning?(text: string, options: object): void } };
  if (host?.emitWarning) host.emitWarning(message, { code: 'secagg_unknown_option' });
  else console.warn(message);
}

/**
 * Emits one process warning for each unknown key.
 * @param firstArgument the sensitive options that belong in the caller's first argument, with their values there
 * @throws DpNoiseError `invalid` if an unknown key resembles a sensitive option that was not given
 */
export function checkOptions<T extends object>(
  caller: string,
  options: T,
  list: OptionList<T>,
  firstArgument: Readonly<Record<string, unknown>> = {},
): void {
  assertObject(`options of ${caller}`, options);
  const values: Record<string, unknown> = { ...firstArgument };
  for (const name in list) if (list[name] === 'sensitive') values[name] = options[name];
  for (const [key, value] of Object.entries(options)) {
    if (Object.hasOwn(list, key)) continue;
    const path = key.slice(0, 80);
    const problem = `unknown option ${JSON.stringify(path)} of ${caller}`;
    const meant = Object.keys(values).find((name) => values[name] === undefined && resembles(key, name));
    if (meant !== undefined && value !== undefined) {
      const place = Object.hasOwn(firstArgument, meant) ? ' in the first argument' : '';
      throw new DpNoiseError('invalid', `${problem}; use ${meant}${place}`, { path });
    }
    warnOnce(`${problem}; check its spelling, or remove it`);
  }
}
