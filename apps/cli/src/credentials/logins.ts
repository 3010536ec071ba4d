/** Manages the tokens that give access to a coordinator's dashboard. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  formatSuggestion,
  hashToken,
  loginLine,
  type LoginRole,
  parseLogins,
  readLogins,
  systemRandom,
} from '@secagg/host';
import { makeDirectory, readText, replaceFile, withFileLock } from '../base/files';
import { CommandError } from '../base/output';

const TOKEN_BYTES = 32;

/** Returns the file's lines, including comments, except for the entry for `name`. */
function linesWithout(file: string, name: string): string[] {
  if (!existsSync(file)) return [];
  const lines = readText(file).trimEnd().split('\n');
  return lines.filter((line) => line.trim().split(/\s+/)[0] !== name);
}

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
  await withFileLock(file, () => write(file, [...linesWithout(file, name), line]));
  return { name, role, token };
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
