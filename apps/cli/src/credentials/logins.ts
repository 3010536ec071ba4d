/** Manages the tokens that give access to a coordinator's dashboard. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { systemRandom } from '@secagg/host/identity-file';
import { hashToken, loginLine, type LoginRole, parseLogins, readLogins } from '@secagg/host/public-files';
import { formatSuggestion } from '@secagg/host/settings/text-value';
import { makeDirectory, readText, replaceFile, withFileLock } from '../base/files';
import { CommandError } from '../base/output';

const TOKEN_BYTES = 32;

const readLines = (file: string): string[] => (existsSync(file) ? readText(file).trimEnd().split('\n') : []);
const isEntryOf = (name: string, line: string): boolean => line.trim().split(/\s+/)[0] === name;

/** Returns the file's lines, including comments, except for the entry for `name`. */
const linesWithout = (file: string, name: string): string[] => readLines(file).filter((line) => !isEntryOf(name, line));

/** Validates the lines with the coordinator's parser before writing them. */
function write(file: string, lines: readonly string[]): void {
  const text = `${lines.join('\n')}\n`;
  parseLogins(text, (line, what) => {
    throw new CommandError(`${file}, line ${line}: ${what}`);
  });
  replaceFile(file, Buffer.from(text));
}

export async function addLogin(file: string, name: string, role: LoginRole) {
  const token = Buffer.from(systemRandom(TOKEN_BYTES)).toString('base64url');
  const line = loginLine({ name, role, tokenHash: hashToken(token) });
  makeDirectory(dirname(file));
  const replaced = await withFileLock(file, () => {
    const hasLogin = readLines(file).some((existing) => isEntryOf(name, existing));
    write(file, [...linesWithout(file, name), line]);
    return hasLogin;
  });
  return { name, role, token, replaced };
}

export async function removeLogin(file: string, name: string) {
  if (!existsSync(file)) throw new CommandError(`${file} does not exist`);
  await withFileLock(file, () => {
    const names = readLogins('--file', file).map((each) => each.name);
    if (!names.includes(name)) throw new CommandError(`${file} has no login ${name}${formatSuggestion(name, names)}`);
    write(file, linesWithout(file, name));
  });
  return { name, removed: true };
}
