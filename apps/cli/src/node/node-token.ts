/** Creates the token that a node's clients must send, and formats the commands that give it to a gateway. */
import { join } from 'node:path';
import { detectShell, formatSetVariable, type Shell, shellQuote, systemRandom } from '@secagg/host';
import { hex } from '@secagg/protocol/internal';
import { isWritten, writeSecret } from '../base/files';
import { ROLES } from '../system/layout';

/** The extension makes Git ignore the file. */
export const TOKEN_FILE = 'token.key';

export const generateToken = (): Uint8Array => Buffer.from(`${hex(systemRandom(32))}\n`);

/** Retains an existing token. Call this before saving a configuration that names the file. */
export function createToken(directory: string): void {
  const path = join(directory, TOKEN_FILE);
  if (!isWritten(path)) writeSecret(path, generateToken());
}

/** Warns if `join` must replace a member's token. A copy from version control has a configuration, but no keys. */
export function warnAboutLostToken(directory: string, configuredFile: unknown): string[] {
  const path = join(directory, TOKEN_FILE);
  if (configuredFile !== TOKEN_FILE || isWritten(path)) return [];
  return [`${path} was missing, so the node now requires the new token in that file; give it to your gateway`];
}

/** A variable whose value is the token in `file`, after an optional prefix. */
export interface TokenVariable {
  readonly name: string;
  readonly file: string;
  readonly prefix?: string;
}

/** A gateway's user cannot read the directory of the installed node. */
export const needsRoot = (file: string): boolean => file.startsWith(`${ROLES.node.directory}/`);

/** Returns the commands that set a variable and the token. The shell reads the token, so they contain no secret. */
export function formatSetWithToken(
  name: string,
  value: string,
  token: TokenVariable | undefined,
  shell: Shell = detectShell(),
): string[] {
  const first = formatSetVariable(name, value, shell);
  if (!token) return [first];
  const { file, prefix = '' } = token;
  switch (shell) {
    case 'posix':
      return [`${first} ${token.name}=${prefix}$(${needsRoot(file) ? 'sudo ' : ''}cat ${shellQuote(file)})`];
    case 'powershell':
      return [first, `$env:${token.name} = '${prefix}' + (Get-Content ${shellQuote(file)})`];
    case 'cmd':
      return [first, `for /f "usebackq" %t in ("${file}") do @set ${token.name}=${prefix}%t`];
  }
}

/** Returns the commands that point the LiteLLM hook and the examples at a node. */
export const formatHookVariables = (url: string, file: string | undefined): string[] =>
  formatSetWithToken('ROUTER_NODE_URL', url, file === undefined ? undefined : { name: 'ROUTER_NODE_TOKEN', file });
