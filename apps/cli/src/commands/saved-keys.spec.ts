/** Tests that commands and services read a key or token in the same way, however an editor or a shell has saved it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sealedIdentityLength } from '@secagg/crypto/internal/at-rest';
import { readIdentityFile, readStoreKey, takeStoreKey } from '@secagg/host/identity-file';
import { readPublicKey } from '@secagg/host/public-files';
import { decodeAuthorityKey } from '@secagg/protocol';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { readAuthorityKey } from '../fleet-directory/fleet-directory';
import { readProxyKey } from '../doctor/litellm-proxy';
import { readSecret } from '../base/files';
import { publicKey } from '../base/parse';
import { readToken } from '../requests/clients';

const directory = mkdtempSync(join(tmpdir(), 'secagg-keys-'));
afterAll(() => rmSync(directory, { recursive: true }));

function save(content: string | Uint8Array): string {
  const path = join(directory, 'saved.key');
  writeFileSync(path, content, { mode: 0o600 });
  return path;
}

const KEY = Uint8Array.from({ length: 32 }, (_, i) => 0xa0 + i);
const HEX = Buffer.from(KEY).toString('hex');

const SECRET_READERS: Record<string, (path: string) => Uint8Array> = {
  "a command's private key": readSecret,
  "a service's identity key": (path) => readIdentityFile('key', path, partyId.parse('a'), undefined).secretKey,
  'a store key': (path) => readStoreKey('key', path).bytes,
};
const KEY_READERS: typeof SECRET_READERS = {
  ...SECRET_READERS,
  "a command's authority key": readAuthorityKey,
  "a service's authority key": (path) => readPublicKey('key', path),
  "the library's authority key": (path) => decodeAuthorityKey(readFileSync(path)),
};

describe.each<[string, (text: string) => string | Uint8Array]>([
  ['no final newline', (text) => text],
  ['CRLF', (text) => `${text}\r\n`],
  ['a byte order mark', (text) => `\ufeff${text}\r\n`],
  ['UTF-16', (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le')],
  ['big-endian UTF-16', (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le').swap16()],
  ['a non-breaking space in Latin-1', (text) => Buffer.from(`${text}\u00a0`, 'latin1')],
  ['the length of a sealed key', (text) => ` ${text}`.padEnd(sealedIdentityLength, '\n')],
])('a file with %s', (_, encode) => {
  it.each(Object.keys(KEY_READERS))('supplies %s', (name) => {
    expect(KEY_READERS[name](save(encode(HEX)))).toEqual(KEY);
    expect(KEY_READERS[name](save(encode(HEX.toUpperCase())))).toEqual(KEY);
  });

  it('supplies a token', () => {
    const path = save(encode('Token-0123456789'));
    expect([readToken(path), readProxyKey(path)]).toEqual(['Token-0123456789', 'Token-0123456789']);
  });
});

describe('a file in UTF-16 without a byte order mark', () => {
  it.each(Object.keys(SECRET_READERS))('is rejected as %s, with the expected encoding', (name) => {
    expect(() => SECRET_READERS[name](save(Buffer.from(HEX, 'utf16le')))).toThrow(/saved\.key .* in UTF-8/);
  });

  it.each([readToken, readProxyKey])('is rejected as a token, without its content (case %#)', (read) => {
    expect(() => read(save(Buffer.from('Token-0123456789', 'utf16le')))).toThrow(
      /saved\.key is not saved as UTF-8 \(zero byte at line 1\); save it as UTF-8 text$/,
    );
  });
});

it('accepts a key with a carriage return in an option or a variable', () => {
  expect(publicKey(`${HEX}\r`)).toEqual(KEY);
  expect(takeStoreKey({ SECAGG_STORE_KEY: `${HEX}\r` }, 'key', undefined, false, jest.fn())?.bytes).toEqual(KEY);
});

describe.each(Object.keys(SECRET_READERS))('%s in raw bytes', (name) => {
  it('retains bytes that look like white space or a byte order mark', () => {
    const raw = Uint8Array.of(0xff, 0xfe, 0x20, ...KEY.subarray(5), 0x0d, 0x0a);
    expect(SECRET_READERS[name](save(raw))).toEqual(raw);
  });

  it('is rejected with an added newline', () => {
    expect(() => SECRET_READERS[name](save(Uint8Array.of(...KEY, 0x0a)))).toThrow('32 bytes');
  });
});

it("does not read a raw private key as a command's public key", () => {
  expect(() => readAuthorityKey(save(KEY))).toThrow('expected 64 hexadecimal digits');
});
