/** Authenticates a test's requests to a node that `secagg join` or `secagg start` has set up. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Returns undefined if the node's directory has no token. */
export function findNodeToken(directory: string): string | undefined {
  const file = join(directory, 'token.key');
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : undefined;
}

/** Sends a request with the token of the node in `directory`. */
export function fetchWithToken(directory: string, url: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  const token = findNodeToken(directory);
  if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
  return fetch(url, { ...init, headers });
}
