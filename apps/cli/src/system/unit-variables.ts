/** Computes the variables that systemd gives a unit's process, as systemd.exec(5) defines them. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readLimitedFile } from '@secagg/host/limited-read';
import { parseVariableList, parseVariables, splitWords } from './environment-file';
import { type Machine } from './machine';

export const VARIABLE_PROPERTIES = ['Environment', 'EnvironmentFiles', 'UnsetEnvironment'];

/** The lines of each property that `systemctl show` has printed. */
export type Properties = Partial<Record<string, string[]>>;

/** Runs a file operation on a path of the machine. */
export type Open = <Result>(path: string, act: (path: string) => Result) => Result;

/** Returns undefined if systemd does not respond. An ordinary user cannot query it on a machine without D-Bus. */
export function showUnit(
  machine: Pick<Machine, 'run'>,
  unit: string,
  names: readonly string[],
): Properties | undefined {
  const { status, stdout } = machine.run(['systemctl', 'show', `--property=${names.join()}`, unit]);
  if (status !== 0) return undefined;
  const properties: Properties = {};
  for (const [, name, value] of stdout.matchAll(/^(\w+)=(.*)$/gm)) (properties[name] ??= []).push(value);
  return properties;
}

/** Skips a file that is missing, or that is root's while this user is not. */
function ifReadable<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

/** Converts one part of a path, as glob(7) does. A wildcard never matches a leading dot. */
function toRegExp(part: string): RegExp {
  const source = part.replace(/\[[!^]?[^\]]+\]|\W/g, (token) =>
    token.length > 1 ? token.replace('[!', '[^') : ({ '*': '.*', '?': '.' }[token] ?? `\\${token}`),
  );
  return new RegExp(`^${part.startsWith('.') ? '' : '(?!\\.)'}${source}$`);
}

function expand(pattern: string, open: Open): string[] {
  const listMatches = (directory: string, part: string): string[] =>
    /[*?[]/.test(part)
      ? (ifReadable(() => open(directory, (path) => readdirSync(path))) ?? []).filter((name) =>
          toRegExp(part).test(name),
        )
      : [part];
  return pattern
    .split('/')
    .reduce((paths, part) => paths.flatMap((path) => listMatches(path, part).map((name) => join(path, name))), ['/'])
    .sort();
}

/** Returns the path and the variables of each `EnvironmentFile`, in the order in which they apply. */
export function readVariableFiles(properties: Properties, open: Open): [string, Record<string, string>][] {
  const read = (path: string): string => (statSync(path).isFile() ? readLimitedFile(path).toString() : '');
  return (properties.EnvironmentFiles ?? [])
    .flatMap((line) => /^(.+) \(ignore_errors=/.exec(line)?.[1] ?? [])
    .flatMap((pattern) => expand(pattern, open))
    .map((file) => [file, parseVariables(ifReadable(() => open(file, read)) ?? '')]);
}

/** @param ignoredFile an `EnvironmentFile` to skip */
export function computeVariables(properties: Properties, open: Open, ignoredFile?: string): Record<string, string> {
  const variables = parseVariableList(properties.Environment?.[0] ?? '');
  for (const [file, assigned] of readVariableFiles(properties, open))
    if (file !== ignoredFile) Object.assign(variables, assigned);
  // An entry is either a name, or an assignment that must match exactly.
  const unset = splitWords(properties.UnsetEnvironment?.[0] ?? '');
  return Object.fromEntries(
    Object.entries(variables).filter(([name, value]) => !unset.includes(name) && !unset.includes(`${name}=${value}`)),
  );
}
