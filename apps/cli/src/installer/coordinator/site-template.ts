/** Renders deploy/nginx/secagg.conf, and recognises a site that any release has rendered. */
import { createHash } from 'node:crypto';
import { readShipped } from '../../system/layout';

/** The SHA-256 digests of every version of the file. If you change it, add a digest, and retain the released ones. */
const SHIPPED_DIGESTS: ReadonlySet<string> = new Set([
  '9243e353a6b5888d5973fefe1def67598646ef444b4d4c1be69215b082d68278', // f2396c9b
  '2d07dbeb46ccad403e7139d378853c8c5fa5a25a5eb5df6d54773fe898c91ac7', // 61420082
  '95f29566ec4408e01a9eb5f7a4162246958a0937dbc5e4f7661a0e7e4a550cb3', // c4b41d3e
  '9dfc9dc060e5d921e0027d5c5aff4296fab2f0808917a8d49b3b467412583506', // 0.11.0
  '8e7849f7dbae218fe7ddda7826143c13811f21e2adc29f98b2037525e634ed50', // 0.15.0
  '31907a286f4b445fc18656ad6ec8a581b7ad5478757223cff27ed76d36aca85d', // 0.16.0
  '0ea19c0732c08800c8299595bdd287a4639e72b7e2ef404d17942045735555d0', // 0.17.0
]);

interface Names {
  readonly host: string;
  /** The coordinator's port. */
  readonly port: number;
}

/** The parts of the site that depend on the kernel, on nginx's version and on its other sites. */
export interface Protocols {
  readonly ipv6: boolean;
  /** Since 1.25.1, nginx has a directive, and warns about the parameter of `listen`. */
  readonly http2: 'directive' | 'parameter' | 'off';
}

export type Site = Names & Protocols;

export const SAMPLE: Site = { host: 'secagg.example', port: 8400, ipv6: true, http2: 'off' };

/** A host name can be an ordinary word such as `server`, so it is replaced only in its known places. */
const setNames = (text: string, from: Names, to: Names): string =>
  ['server_name ', '/etc/nginx/tls/', 'https://']
    .reduce((result, prefix) => result.replaceAll(prefix + from.host, prefix + to.host), text)
    .replace(`server 127.0.0.1:${from.port};`, `server 127.0.0.1:${to.port};`);

const setProtocols = (text: string, { ipv6, http2 }: Protocols): string =>
  text
    .replace(/^ {2}(# )?(?=listen \[::\])/m, ipv6 ? '  ' : '  # ')
    .replace(/443 ssl( http2)?;/g, http2 === 'parameter' ? '443 ssl http2;' : '443 ssl;')
    .replace(/^ {2}(# )?(?=http2 on;)/m, http2 === 'directive' ? '  ' : '  # ');

function readProtocols(text: string): Protocols {
  const ipv6 = /^ {2}listen \[::\]/m.test(text);
  if (text.includes('443 ssl http2;')) return { ipv6, http2: 'parameter' };
  return { ipv6, http2: /^ {2}http2 on;/m.test(text) ? 'directive' : 'off' };
}

const isShipped = (text: string): boolean => SHIPPED_DIGESTS.has(createHash('sha256').update(text).digest('hex'));

export const renderSite = (site: Site): string =>
  setProtocols(setNames(readShipped('nginx/secagg.conf'), SAMPLE, site), site);

/** Returns undefined if the operator has changed more than the fields of a {@link Site}. */
export function parseUneditedSite(text: string): Site | undefined {
  const [host, port] = [/server_name ([\w.-]+);/, /server 127\.0\.0\.1:(\d+);/].map(
    (pattern) => pattern.exec(text)?.[1],
  );
  if (host === undefined || port === undefined) return undefined;
  const site = { host, port: Number(port), ...readProtocols(text) };
  // An operator may have changed the server's name, but not the names of its files.
  if (!['pem', 'key'].every((extension) => text.includes(`/${host}.${extension};`))) return undefined;
  if (setProtocols(text, site) !== text) return undefined;
  const sample = setNames(text, site, SAMPLE);
  // Up to 0.16.0, the file had the parameter.
  const isKnown = (['off', 'parameter'] as const).some((http2) =>
    isShipped(setProtocols(sample, { ipv6: true, http2 })),
  );
  return isKnown ? site : undefined;
}
