/** Reads the certificates and keys that the operator passes. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { listDefaultAuthorities, parseCertificates, readAuthorities } from '@secagg/host/tls/certificate-path';
import { INSTALLED_CA } from '@secagg/host/tls/served-chain';
import { decodeAsciiBlocks, readBytes } from '../base/files';
import { CommandError } from '../base/output';
import { type Machine } from '../system/machine';

/** A system's whole bundle of authorities has about 200 kB. */
const MAX_BYTES = 2 ** 22;
const CERTIFICATE = /-----BEGIN ((?:TRUSTED )?CERTIFICATE)-----[^-]*(?:-----END \1-----)?/g;

/** A certificate in DER is a sequence with a length of one or two bytes. No text in UTF-8 starts that way. */
const isDer = ([tag, length]: Uint8Array): boolean => tag === 0x30 && (length === 0x81 || length === 0x82);

/** Reads PEM or DER, and ignores anything else in a PEM file, such as a private key. */
export function readCertificateChain(file: string): X509Certificate[] {
  const bytes = readBytes(file, MAX_BYTES);
  const blocks = isDer(bytes) ? null : decodeAsciiBlocks(bytes, file).match(CERTIFICATE);
  try {
    return (blocks ?? [bytes]).map((block) => new X509Certificate(block));
  } catch {
    throw new CommandError(`${file} is not a certificate in the PEM or DER format, or is incomplete`);
  }
}

export const toPem = (chain: readonly X509Certificate[]): string => chain.map(String).join('');

/** Returns the roots that the machine's services will know. The certificates of `--ca` replace the installed ones. */
export const listTrusted = (machine: Machine, ca: string | undefined): X509Certificate[] => [
  ...listDefaultAuthorities(),
  ...(ca === undefined ? readAuthorities(machine.at(INSTALLED_CA)) : parseCertificates(ca)),
];

export const isValidFor = (certificate: X509Certificate, host: string): boolean =>
  (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;

export interface ServerIdentity {
  readonly host: string;
  /** The path of the certificates, as the operator has given it. */
  readonly file: string;
  readonly certificates: readonly X509Certificate[];
  readonly key: string;
}

/** @throws CommandError if clients would reject the certificate, which `nginx -t` does not check */
export function readServerIdentity(host: string, certificateFile: string, keyFile: string): ServerIdentity {
  const chain = readCertificateChain(certificateFile);
  const [leaf] = chain;
  const key = readPrivateKey(keyFile);
  if (!leaf.checkPrivateKey(key))
    throw new CommandError(`${keyFile} is not the key of the first certificate in ${certificateFile}`);
  if (!isValidFor(leaf, host))
    throw new CommandError(
      `${certificateFile} is not valid for ${host}, only for ${leaf.subjectAltName ?? leaf.subject.replaceAll('\n', ', ')}`,
    );
  if (Date.now() < Date.parse(leaf.validFrom) || Date.now() > Date.parse(leaf.validTo))
    throw new CommandError(
      `${certificateFile} is valid only from ${leaf.validFrom} to ${leaf.validTo}; renew it, or correct the clock`,
    );
  const pem = String(key.export({ type: 'pkcs8', format: 'pem' }));
  return { host, file: certificateFile, certificates: chain, key: pem };
}

function readPrivateKey(file: string): KeyObject {
  const bytes = readBytes(file, MAX_BYTES);
  if (isDer(bytes)) throw new CommandError(`${file} is not a private key in the PEM format; convert it from DER`);
  const text = decodeAsciiBlocks(bytes, file).trim();
  try {
    return createPrivateKey(text);
  } catch {
    throw new CommandError(`${file} is not a private key in the PEM format, or needs a passphrase`);
  }
}
