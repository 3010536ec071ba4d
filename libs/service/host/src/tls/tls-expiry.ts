/** Decides when to warn about a TLS certificate. The alert SecaggTlsEndsSoon applies the same rule to the metrics. */
import { X509Certificate } from 'node:crypto';
import { type Condition } from '@secagg/conditions/condition';
import { buildPath, type CertificatePath, listDefaultAuthorities, parseCertificates } from './certificate-path';
import { tlsCaEnds, tlsCertificateEnds } from './tls-conditions';

const MAX_WARNING_MS = 14 * 86_400_000;
/** ACME clients renew when a third of the lifetime is left, or earlier. */
const WARNING_SHARE = 1 / 4;

export interface TlsExpiry {
  readonly certificate: 'server' | 'intermediate' | 'root';
  readonly expiresMs: number;
  readonly lifetimeMs: number;
}

export function getExpiry(certificate: TlsExpiry['certificate'], { validFrom, validTo }: X509Certificate): TlsExpiry {
  const expiresMs = Date.parse(validTo);
  return { certificate, expiresMs, lifetimeMs: expiresMs - Date.parse(validFrom) };
}

const getWarningTime = ({ expiresMs, lifetimeMs }: TlsExpiry): number =>
  expiresMs - Math.min(MAX_WARNING_MS, lifetimeMs * WARNING_SHARE);

/** Lists the server's certificate, the intermediate that is due first and the root, as far as the path has them. */
export function listExpiries({ certificates: [server, ...issuers], isComplete }: CertificatePath): TlsExpiry[] {
  const root = isComplete ? issuers.pop() : undefined;
  const intermediates = issuers.map((issuer) => getExpiry('intermediate', issuer));
  return [
    getExpiry('server', server),
    ...intermediates.sort((a, b) => getWarningTime(a) - getWarningTime(b)).slice(0, 1),
    ...(root ? [getExpiry('root', root)] : []),
  ];
}

/**
 * Returns at most one condition for the certificates that the server sends, and one for the root.
 * @param owner the party whose machine trusts the root
 */
export function checkExpiries(
  expiries: readonly TlsExpiry[],
  nowMs: number,
  owner: 'node_owner' | 'operator',
): Condition[] {
  const due = expiries.filter((expiry) => nowMs > getWarningTime(expiry)).sort((a, b) => a.expiresMs - b.expiresMs);
  const sent = due.find(({ certificate }) => certificate !== 'root');
  const root = due.find(({ certificate }) => certificate === 'root');
  return [
    ...(sent ? [tlsCertificateEnds({ ...sent, nowMs, isIntermediate: sent.certificate === 'intermediate' })] : []),
    ...(root ? [tlsCaEnds({ ...root, nowMs, owner })] : []),
  ];
}

/** Remembers the certificates of a client's latest TLS connection. */
export class ReceivedCertificates {
  private received: { readonly chain: readonly Uint8Array[]; readonly ca: string | undefined } | undefined;
  private expiries: readonly TlsExpiry[] | undefined = [];

  /** Pass this function as the client's option `onCertificates`. */
  readonly record = (chain: readonly Uint8Array[], ca: string | undefined): void => {
    const { received } = this;
    if (received && received.ca === ca && Buffer.concat(received.chain).equals(Buffer.concat(chain))) return;
    this.received = { chain, ca };
    this.expiries = undefined;
  };

  /** Returns an empty list until the client has opened a TLS connection. */
  list(): readonly TlsExpiry[] {
    const { chain = [], ca } = this.received ?? {};
    return (this.expiries ??= listExpiries(
      buildPath(
        chain.map((bytes) => new X509Certificate(bytes)),
        ca === undefined ? listDefaultAuthorities() : parseCertificates(ca),
      ),
    ));
  }
}
