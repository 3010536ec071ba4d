/** Lists the logins of the node's token. A token file is followed, so that a rotation needs no restart. */
import { HostFault } from '@secagg/host/faults';
import { readTokenFile } from '@secagg/host/key-file';
import { hashToken, type LoginEntry, cacheUntilChanged } from '@secagg/host/public-files';
import { type Config, named } from '../config';

/**
 * Returns a function that lists the current logins. A client that has the token acts as the node's operator. The list
 * is empty while the file is unusable, because the previous token may have been withdrawn.
 * @throws HostFault if the file is unusable now
 */
function createLoginReader(
  file: string,
  { id, groupAccess }: Pick<Config, 'id' | 'groupAccess'>,
  warn: (problem: string) => void,
): () => readonly LoginEntry[] {
  const readHash = cacheUntilChanged(file, () => hashToken(readTokenFile(named('tokenFile'), file, groupAccess)));
  readHash();
  let reported: string | undefined;
  return () => {
    try {
      const tokenHash = readHash();
      reported = undefined;
      return [{ name: id, role: 'operator', tokenHash }];
    } catch (error) {
      if (!(error instanceof HostFault)) throw error;
      if (error.message !== reported) warn(`${error.message}; rejecting every token until the file is fixed`);
      reported = error.message;
      return [];
    }
  };
}

/** Returns undefined if the node has no token. */
export function createTokenLogins(
  config: Pick<Config, 'id' | 'groupAccess' | 'token' | 'tokenFile'>,
  warn: (problem: string) => void,
): (() => readonly LoginEntry[]) | undefined {
  const { id, token, tokenFile } = config;
  if (token === undefined) return tokenFile === undefined ? undefined : createLoginReader(tokenFile, config, warn);
  const logins: readonly LoginEntry[] = [{ name: id, role: 'operator', tokenHash: hashToken(token) }];
  return () => logins;
}
