/** Renders deploy/nginx/secagg.conf, and recognises a site that any release has rendered. */
import { createHash } from 'node:crypto';
import { readShipped } from '../layout';

/** The SHA-256 digests of every version of the file. If you change it, add a digest, and retain the released ones. */
const SHIPPED_DIGESTS: ReadonlySet<string> = new Set([
  '9243e353a6b5888d5973fefe1def67598646ef444b4d4c1be69215b082d68278', // f2396c9b
  '2d07dbeb46ccad403e7139d378853c8c5fa5a25a5eb5df6d54773fe898c91ac7', // 61420082
  '95f29566ec4408e01a9eb5f7a4162246958a0937dbc5e4f7661a0e7e4a550cb3', // c4b41d3e
  '9dfc9dc060e5d921e0027d5c5aff4296fab2f0808917a8d49b3b467412583506', // 0.11.0
  '8e7849f7dbae218fe7ddda7826143c13811f21e2adc29f98b2037525e634ed50', // 0.15.0
  '31907a286f4b445fc18656ad6ec8a581b7ad5478757223cff27ed76d36aca85d', // 0.16.0
]);

export interface Site {
  readonly host: string;
  /** The coordinator's port. */
  readonly port: number;
}

export const SAMPLE: Site = { host: 'secagg.example', port: 8400 };

/** A host name can be an ordinary word such as `server`, so it is replaced only in its known places. */
const substitute = (text: string, from: Site, to: Site): string =>
  ['server_name ', '/etc/nginx/tls/', 'https://']
    .reduce((result, prefix) => result.replaceAll(prefix + from.host, prefix + to.host), text)
    .replace(`server 127.0.0.1:${from.port};`, `server 127.0.0.1:${to.port};`);

export const renderSite = (site: Site): string => substitute(readShipped('nginx/secagg.conf'), SAMPLE, site);

/** Returns undefined if the operator has changed more than the host name and the coordinator's port. */
export function parseUneditedSite(text: string): Site | undefined {
  const [host, port] = [/server_name ([\w.-]+);/, /server 127\.0\.0\.1:(\d+);/].map(
    (pattern) => pattern.exec(text)?.[1],
  );
  if (host === undefined || port === undefined) return undefined;
  const site = { host, port: Number(port) };
  // An operator may have changed the server's name, but not the names of its files.
  if (!['pem', 'key'].every((extension) => text.includes(`/${host}.${extension};`))) return undefined;
  const digest = createHash('sha256')
    .update(substitute(text, site, SAMPLE))
    .digest('hex');
  return SHIPPED_DIGESTS.has(digest) ? site : undefined;
}
