/** Issues X.509 certificates with any dates, which `openssl req` cannot do, and on any platform. */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';

const DAY_MS = 86_400_000;

export interface TestCertificate {
  readonly name: string;
  /** The certificate and its private key, in the PEM format. */
  readonly cert: string;
  readonly key: string;
  readonly x509: X509Certificate;
}

export interface CertificateOptions {
  /** Without an issuer, the certificate is self-signed. */
  readonly issuer?: TestCertificate;
  readonly isAuthority?: boolean;
  /** The start and the end of the validity, in days from `nowMs`. */
  readonly days?: readonly [number, number];
  readonly nowMs?: number;
  /** An earlier certificate whose key is used again. */
  readonly renews?: TestCertificate;
}

function encode(tag: number, ...parts: Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), body]);
}

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const sequence = (...parts: Uint8Array[]): Buffer => encode(0x30, ...parts);
const [COMMON_NAME, BASIC_CONSTRAINTS, ALTERNATIVE_NAMES] = ['0603550403', '0603551d13', '0603551d11'].map(hex);
const ECDSA_WITH_SHA256 = sequence(hex('06082a8648ce3d040302'));
const VERSION_3 = hex('a003020102');
const TRUE = hex('0101ff');
const LOOPBACK = encode(0x87, Buffer.from([127, 0, 0, 1]));

const encodeName = (name: string): Buffer =>
  sequence(encode(0x31, sequence(COMMON_NAME, encode(0x0c, Buffer.from(name)))));
const encodeTime = (ms: number): Buffer =>
  encode(0x17, Buffer.from(`${new Date(ms).toISOString().replace(/\D/g, '').slice(2, 14)}Z`));

/** A server's certificate is valid for its name and for 127.0.0.1. */
export function issueCertificate(name: string, options: CertificateOptions = {}): TestCertificate {
  const { issuer, isAuthority = false, days = [-1, isAuthority ? 3650 : 89], nowMs = Date.now(), renews } = options;
  const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = renews?.key ?? String(pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const extension = isAuthority
    ? sequence(BASIC_CONSTRAINTS, TRUE, encode(0x04, sequence(TRUE)))
    : sequence(ALTERNATIVE_NAMES, encode(0x04, sequence(encode(0x82, Buffer.from(name)), LOOPBACK)));
  const body = sequence(
    VERSION_3,
    encode(0x02, hex('01'), randomBytes(8)),
    ECDSA_WITH_SHA256,
    encodeName(issuer?.name ?? name),
    sequence(...days.map((day) => encodeTime(nowMs + day * DAY_MS))),
    encodeName(name),
    (renews?.x509 ?? pair).publicKey.export({ type: 'spki', format: 'der' }),
    encode(0xa3, sequence(extension)),
  );
  const signature = encode(0x03, hex('00'), sign('sha256', body, issuer?.key ?? key));
  const x509 = new X509Certificate(sequence(body, ECDSA_WITH_SHA256, signature));
  return { name, cert: String(x509), key, x509 };
}

/** Joins certificates as in a `fullchain.pem`. */
export const joinCertificates = (...chain: readonly TestCertificate[]): string =>
  chain.map(({ cert }) => cert).join('');
