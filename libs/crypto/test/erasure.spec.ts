/** Searches the arrays of each primitive for the secrets that it must wipe. libs/protocol tests whole rounds. */
import { ml_kem768 } from '@noble/post-quantum/ml-kem.js';
import { shake256 } from '@noble/hashes/sha3.js';
import { type MemberIndex } from '@secagg/schema';
import { traceMemory } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { atRest } from '../src/at-rest';
import { hkdf } from '../src/hkdf';
import { ed25519OverOpenSsl, identityPublicKey, signMessage } from '../src/identity';
import { pieces } from '../src/replication/committee';
import { openBoxPlaintext } from '../src/replication/seeds';
import { sealingSuite, sealingSuiteIds } from '../src/sealing/suites';
import { xWing } from '../src/sealing/x-wing';
import { x25519OverOpenSsl, x25519Point, x25519Secret } from '../src/sealing/x25519';
import { domainHash, domainMessage } from '../src/transcript/hashing';

const none = new Uint8Array(0);

it.each<[string, (secret: Uint8Array) => unknown]>([
  ['deriving an identity key', identityPublicKey],
  ['signing', (secret) => signMessage(secret, { type: 'vote', fleet: 'f' }, none)],
  ['signing with OpenSSL', (secret) => ed25519OverOpenSsl().sign(secret, none)],
  ['hashing', (secret) => domainHash('label', secret)],
  ['encoding a message', (secret) => domainMessage('label', secret).fill(0)],
  ['encrypting under a store key', (secret) => atRest(secret, random).seal(none, 'context')],
  ['encrypting a stored secret', (secret) => atRest(random(32), random).seal(secret, 'context')],
  ['decrypting under a store key', (secret) => atRest(secret, random).open(atRest(secret, random).seal(none, ''), '')],
])('%s leaves no copy of the secret', (_, use) => {
  // The first call reveals the scratch buffers that only native code writes to in the second.
  const earlier = traceMemory(() => signMessage(random(32), { type: 'vote', fleet: 'f' }, none));
  const secret = random(32);
  expect([...traceMemory(() => use(secret)).findCopies(secret), ...earlier.findCopies(secret)]).toEqual([]);
});

it('HKDF leaves no copy of its intermediate key or output blocks', () => {
  const trace = traceMemory(() => hkdf(none, random(32), none, 64));
  expect(trace.findCopies(trace.result, ...trace.keyMaterial)).toEqual([]);
});

it("OpenSSL's key agreement leaves no copy of the shared secret", () => {
  const x25519 = x25519OverOpenSsl();
  const point = x25519.point(x25519.secret(random(32)).publicKey);
  const trace = traceMemory(() => x25519.secret(random(32)).agree(point)!);
  expect(trace.findCopies(trace.result)).toEqual([]);
});

it('wipes seeds that contradict their commitments', () => {
  const context = { pieces: pieces(1, 1), configHash: random(32), routerId: 'router' };
  const seed = random(32);
  const open = () => openBoxPlaintext(context, 0 as MemberIndex, seed, random(32));
  expect(traceMemory(() => expect(open).toThrow('do not match')).findCopies(seed)).toEqual([]);
});

describe.each(sealingSuiteIds)('the sealing suite %s', (id) => {
  const suite = sealingSuite(id);
  const { publicKey, secretKey } = suite.generateKeyPair(random);
  // In both suites, the X25519 part of each key and seed comes last.
  const scalar = suite.postQuantum ? shake256(secretKey, { dkLen: 96 }).slice(-32) : secretKey;

  it('wipes the ephemeral key and the secrets that it derives', () => {
    const seed = random(suite.postQuantum ? 64 : 32);
    const ephemeral = seed.slice(-32);
    const shared = x25519Secret(ephemeral).agree(x25519Point(publicKey.slice(-32)))!;
    const trace = traceMemory(() => suite.seal(suite.recipient(publicKey), none, none, none, () => seed));
    expect(trace.findCopies(ephemeral, shared, ...trace.keyMaterial)).toEqual([]);
  });

  it("wipes an erased opener's copy of the key", () => {
    expect(traceMemory(() => suite.opener(secretKey).erase()).findCopies(scalar)).toEqual([]);
  });
});

describe('X-Wing', () => {
  const secretKey = random(32);
  const mlKem = ml_kem768.keygen(shake256(secretKey, { dkLen: 64 }));

  it.each([
    ['deriving a public key', () => xWing.publicKey(secretKey)],
    ['erasing an opener', () => xWing.opener(secretKey).erase()],
  ])('wipes the ML-KEM key after %s', (_, use) => {
    // ML-KEM's own intermediate values are outside Secagg's control, and have other lengths.
    expect(traceMemory<unknown>(use).findCopies(mlKem.secretKey)).not.toContain(
      `Uint8Array of ${mlKem.secretKey.length} bytes`,
    );
  });

  it('wipes the ML-KEM shared secret', () => {
    const seed = random(64);
    const { sharedSecret } = ml_kem768.encapsulate(mlKem.publicKey, seed.slice(0, 32));
    const recipient = xWing.recipient(xWing.publicKey(secretKey));
    expect(traceMemory(() => recipient.encapsulate(seed)).findCopies(sharedSecret)).toEqual([]);
  });
});
