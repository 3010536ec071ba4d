/** The `login` commands, which manage dashboard logins in a coordinator's `loginsFile`. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseServiceUrl } from '@secagg/client';
import {
  formatSuggestion,
  hashToken,
  loginLine,
  type LoginRole,
  loginRoles,
  parseLogins,
  readLogins,
  systemRandom,
} from '@secagg/host';
import { command, group } from '../command';
import { makeDirectory, readText, replaceFile, withFileLock } from '../files';
import {
  coordinatorUrl,
  findOperatorDirectory,
  operatorOption,
  urlArgument,
} from '../authority/directory/fleet-lookup';
import { CommandError } from '../output';
import { oneOf } from '../parse';
import { createLoginLink } from '../authority/signing/login-link';

const TOKEN_BYTES = 32;
const fileOption = ['--file <file>', "the coordinator's loginsFile (SECAGG_LOGINS_FILE)"] as const;

export const loginCommand = () =>
  group(
    'login',
    "manage logins to a coordinator's dashboard",
    command('add', 'create a token and print it once; replaces any existing token with this name')
      .argument('<name>', 'name of the user or client')
      .requiredOption(...fileOption)
      .option(
        '--role <role>',
        `${loginRoles.join(' or ')}; an operator can also start rounds`,
        oneOf<LoginRole>(...loginRoles),
        'viewer',
      )
      .action(async (name, { file, role }) => {
        const token = Buffer.from(systemRandom(TOKEN_BYTES)).toString('base64url');
        const line = loginLine({ name, role, tokenHash: hashToken(token) });
        makeDirectory(dirname(file));
        await withFileLock(file, () => write(file, [...linesWithout(file, name), line]));
        return { name, role, token };
      }),
    command('remove', 'revoke a token and end its sessions immediately')
      .argument('<name>', 'name of the login')
      .requiredOption(...fileOption)
      .action(async (name, { file }) => {
        if (!existsSync(file)) throw new CommandError(`${file} does not exist`);
        await withFileLock(file, () => {
          const names = readLogins('--file', file).map((each) => each.name);
          if (!names.includes(name))
            throw new CommandError(`${file} has no login ${name}${formatSuggestion(name, names)}`);
          write(file, linesWithout(file, name));
        });
        return { name, removed: true };
      }),
    command('link', 'print a secret, single-use login link for a fleet operator, valid for about a minute')
      .argument(...urlArgument)
      .option(...operatorOption)
      .action(async (url, { operator }) => {
        const { shown, socketPath } = parseServiceUrl(coordinatorUrl(url));
        if (socketPath !== undefined)
          throw new CommandError('a browser cannot connect to a Unix socket; pass the http or https URL');
        return { link: await createLoginLink(shown, findOperatorDirectory(operator)) };
      }),
  );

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
