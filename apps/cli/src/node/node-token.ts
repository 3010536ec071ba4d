/** Creates the token that a node's clients must send. */
import { join } from 'node:path';
import { systemRandom } from '@secagg/host/identity-file';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { isWritten, writeSecret } from '../base/files';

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
