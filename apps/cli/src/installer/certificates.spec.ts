import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { issueCertificate, joinCertificates } from '@secagg/test-support/certificates';
import { readServerIdentity } from './certificates';

const HOST = 'secagg.example';
const directory = mkdtempSync(join(tmpdir(), 'secagg-certificates-'));
afterAll(() => rmSync(directory, { recursive: true }));

it.each<[string, (pem: string) => Buffer]>([
  ['the Latin-1 label that openssl pkcs12 writes', (pem) => Buffer.from(`friendlyName: Büro\n${pem}`, 'latin1')],
  ['UTF-16', (pem) => Buffer.from(`\uFEFF${pem}`, 'utf16le')],
])('reads PEM with %s', (_, encode) => {
  const certificate = issueCertificate(HOST);
  const file = join(directory, 'server.pem');
  writeFileSync(file, encode(joinCertificates(certificate) + certificate.key));
  expect(readServerIdentity(HOST, file, file).key).toBe(certificate.key);
});
