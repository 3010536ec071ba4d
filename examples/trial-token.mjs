// Finds the token of a node of `secagg fleet up --local`, for the other examples. Your own gateway does not need this
// file, because you give it ROUTER_NODE_TOKEN.
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

function tryRead(read) {
  try {
    return read();
  } catch {
    return [];
  }
}

/** Ignores a link or another user's file, which could make the example send any of your secrets. */
function readToken(node, url) {
  const { port } = JSON.parse(readFileSync(join(node, 'router-node.json'), 'utf8'));
  const file = join(node, 'token.key');
  const stats = lstatSync(file);
  const isOwn = stats.isFile() && stats.uid === (process.getuid?.() ?? stats.uid);
  return isOwn && url.replace(/\/$/, '') === `http://127.0.0.1:${port}` ? [readFileSync(file, 'utf8').trim()] : [];
}

/**
 * Returns the headers for a JSON request to the node at `url`. The token is ROUTER_NODE_TOKEN, or else that of a trial
 * in `directory` or directly below the working directory.
 */
export async function createHeaders(url, directory = process.env.SECAGG_FLEET_DIR) {
  const authorize = (token) => ({
    'content-type': 'application/json',
    ...(token && { authorization: `Bearer ${token}` }),
  });
  if (process.env.ROUTER_NODE_TOKEN) return authorize(process.env.ROUTER_NODE_TOKEN);
  const tokens = [...(directory ? [directory] : []), ...tryRead(() => readdirSync('.'))]
    .flatMap((fleet) => tryRead(() => readdirSync(join(fleet, 'nodes')).map((id) => join(fleet, 'nodes', id))))
    .flatMap((node) => tryRead(() => readToken(node, url)));
  // Several trials can have the same ports, but only one of them runs.
  for (const token of new Set(tokens)) {
    const response = await fetch(new URL('/v1/session', url), { headers: authorize(token), redirect: 'error' });
    if ((await response.json()).login) return authorize(token);
  }
  return authorize(undefined);
}
