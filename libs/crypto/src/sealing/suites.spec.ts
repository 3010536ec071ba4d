import { createHash, randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { sealingSuite, sealingSuiteIds } from './suites';
import { unsafeReplayRandom } from './unsafe-replay-random';

const random = (length: number) => new Uint8Array(randomBytes(length));
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
const failsWith = (code: string) => expect.objectContaining({ code });
const flipped = (data: Uint8Array, bit: number) => {
  const copy = data.slice();
  const index = (bit >> 3) % copy.length;
  copy[index] = copy[index] ^ (1 << (bit & 7));
  return copy;
};
const [info, aad] = [new Uint8Array([1, 2, 3]), new Uint8Array([4, 5])];

describe.each(sealingSuiteIds)('%s', (id) => {
  const suite = sealingSuite(id);
  const { publicKey, secretKey } = suite.generateKeyPair(random);
  const recipient = suite.recipient(publicKey);
  const opener = suite.opener(secretKey);
  const numRuns = suite.postQuantum ? 15 : 100;

  it('has the documented lengths', () => {
    const sealed = suite.seal(recipient, info, aad, new Uint8Array(100), random);
    expect(publicKey).toHaveLength(suite.publicKeyLength);
    expect(secretKey).toHaveLength(suite.secretKeyLength);
    expect(sealed.encapsulation).toHaveLength(suite.encapsulationLength);
    expect(sealed.ciphertext).toHaveLength(100 + suite.overhead);
    expect(hex(opener.publicKey)).toBe(hex(publicKey));
  });

  it('round-trips messages without modifying its inputs', async () => {
    const data = fc.uint8Array({ maxLength: 600 });
    await fc.assert(
      fc.property(data, data, data, (someInfo, someAad, plaintext) => {
        const inputs = [someInfo, someAad, plaintext, publicKey, secretKey];
        const before = inputs.map(hex);
        const { encapsulation, ciphertext } = suite.seal(recipient, someInfo, someAad, plaintext, random);
        expect(hex(suite.open(opener, encapsulation, someInfo, someAad, ciphertext))).toBe(hex(plaintext));
        expect(inputs.map(hex)).toEqual(before);
      }),
      { numRuns },
    );
  });

  it("copies the recipient's key instead of retaining its buffer", () => {
    const buffer = Buffer.from(publicKey);
    const kept = suite.recipient(buffer);
    buffer.fill(1);
    const { encapsulation, ciphertext } = suite.seal(kept, info, aad, aad, random);
    expect(hex(suite.open(opener, encapsulation, info, aad, ciphertext))).toBe(hex(aad));
  });

  it('seals a batch in which each recipient opens only its own box', () => {
    const pairs = Array.from({ length: 4 }, () => suite.generateKeyPair(random));
    const messages = pairs.map((pair, i) => ({
      recipient: suite.recipient(pair.publicKey),
      associatedData: Uint8Array.of(i),
      plaintext: new Uint8Array(32).fill(7),
    }));
    const sealed = suite.sealEach(info, messages, random);
    const openers = pairs.map((pair) => suite.opener(pair.secretKey));
    sealed.forEach(({ encapsulation, ciphertext }, i) =>
      openers.forEach((candidate, j) => {
        const open = () => suite.open(candidate, encapsulation, info, Uint8Array.of(i), ciphertext);
        if (i === j) expect(open()).toEqual(messages[i].plaintext);
        else expect(open).toThrow(failsWith('cannot_open'));
      }),
    );
    // All boxes share one ephemeral key if the KEM allows it, but equal plaintexts still give different ciphertexts.
    expect(new Set(sealed.map(({ encapsulation }) => hex(encapsulation))).size).toBe(suite.postQuantum ? 4 : 1);
    expect(new Set(sealed.map(({ ciphertext }) => hex(ciphertext).slice(0, 64))).size).toBe(4);
    expect(() => suite.sealEach(info, [messages[0], messages[0]], random)).toThrow(failsWith('invalid'));
    expect(suite.sealEach(info, [], random)).toEqual([]);
  });

  it('draws a fresh ephemeral key for every batch', () => {
    const messages = [{ recipient, associatedData: aad, plaintext: new Uint8Array(32) }];
    const encapsulate = () => hex(suite.sealEach(info, messages, random)[0].encapsulation);
    expect(encapsulate()).not.toBe(encapsulate());
  });

  it('rejects a bit flip in the encapsulation, context or ciphertext', async () => {
    const plaintext = new Uint8Array(40).fill(9);
    const { encapsulation, ciphertext } = suite.seal(recipient, info, aad, plaintext, random);
    // The curve ignores the top bit of an X25519 encapsulation, but the key derivation does not, so flipping it must
    // also fail.
    await fc.assert(
      fc.property(fc.nat(1 << 20), (bit) => {
        const attempts = [
          () => suite.open(opener, flipped(encapsulation, bit), info, aad, ciphertext),
          () => suite.open(opener, encapsulation, flipped(info, bit), aad, ciphertext),
          () => suite.open(opener, encapsulation, info, flipped(aad, bit), ciphertext),
          () => suite.open(opener, encapsulation, info, aad, flipped(ciphertext, bit)),
        ];
        for (const attempt of attempts) expect(attempt).toThrow(failsWith('cannot_open'));
      }),
      { numRuns },
    );
    const topBit = flipped(encapsulation, suite.encapsulationLength * 8 - 1);
    expect(() => suite.open(opener, topBit, info, aad, ciphertext)).toThrow(failsWith('cannot_open'));
  });

  it('rejects another key, or bytes moved between info and associated data', () => {
    const { encapsulation, ciphertext } = suite.seal(recipient, info, aad, aad, random);
    const stranger = suite.opener(suite.generateKeyPair(random).secretKey);
    expect(() => suite.open(stranger, encapsulation, info, aad, ciphertext)).toThrow(failsWith('cannot_open'));
    expect(() =>
      suite.open(opener, encapsulation, new Uint8Array([1, 2, 3, 4]), new Uint8Array([5]), ciphertext),
    ).toThrow(failsWith('cannot_open'));
  });

  it('rejects encapsulations and ciphertexts of invalid lengths', () => {
    const { encapsulation, ciphertext } = suite.seal(recipient, info, aad, new Uint8Array(0), random);
    for (const wrong of [new Uint8Array(0), encapsulation.slice(1), Buffer.concat([encapsulation, aad])]) {
      expect(() => suite.open(opener, wrong, info, aad, ciphertext)).toThrow(failsWith('cannot_open'));
    }
    for (const wrong of [new Uint8Array(0), ciphertext.slice(0, 15)]) {
      expect(() => suite.open(opener, encapsulation, info, aad, wrong)).toThrow(failsWith('cannot_open'));
    }
  });

  it('rejects wrongly sized and small-order keys before sealing', () => {
    for (const length of [0, suite.publicKeyLength - 1, suite.publicKeyLength + 1]) {
      expect(() => suite.recipient(new Uint8Array(length))).toThrow(failsWith('invalid'));
    }
    expect(() => suite.opener(new Uint8Array(suite.secretKeyLength + 1))).toThrow(failsWith('invalid'));
    // The X25519 key comes last in both suites. The point u = 1 has order 4.
    const smallOrder = publicKey.slice();
    smallOrder.fill(0, -32);
    smallOrder[suite.publicKeyLength - 32] = 1;
    expect(() => suite.recipient(smallOrder)).toThrow(failsWith('invalid'));
  });

  it('rejects small-order encapsulations', () => {
    const { encapsulation, ciphertext } = suite.seal(recipient, info, aad, aad, random);
    encapsulation.fill(0, -32);
    expect(() => suite.open(opener, encapsulation, info, aad, ciphertext)).toThrow(failsWith('cannot_open'));
  });

  it('depends only on the randomness drawn for each seal', () => {
    const seedLength = suite.postQuantum ? 64 : 32;
    const stream = (n: number) =>
      new Uint8Array(createHash('shake256', { outputLength: seedLength }).update(`${id} ${n}`).digest());
    const seal = (seed: Uint8Array) => suite.seal(recipient, info, aad, aad, unsafeReplayRandom(seed));
    expect(seal(stream(1))).toEqual(seal(stream(1)));
    expect(hex(seal(stream(1)).encapsulation)).not.toBe(hex(seal(stream(2)).encapsulation));
  });

  it('wipes the randomness after use', () => {
    const given: Uint8Array[] = [];
    suite.seal(recipient, info, aad, aad, (length) => {
      given.push(random(length));
      return given.at(-1) as Uint8Array;
    });
    expect(given.map((array) => array.every((byte) => byte === 0))).toEqual([true]);
  });

  it('cannot open boxes after the key is erased', () => {
    const { encapsulation, ciphertext } = suite.seal(recipient, info, aad, aad, random);
    const erased = suite.opener(secretKey);
    erased.erase();
    erased.erase();
    expect(() => suite.open(erased, encapsulation, info, aad, ciphertext)).toThrow(failsWith('cannot_open'));
    expect(hex(suite.open(opener, encapsulation, info, aad, ciphertext))).toBe(hex(aad));
  });
});

describe('sealingSuite', () => {
  it('rejects keys prepared for another suite', () => {
    const [one, other] = [sealingSuite('hpke-x25519-sha256-aes256gcm'), sealingSuite('hpke-xwing-sha256-aes256gcm')];
    const keys = one.generateKeyPair(random);
    const sealed = one.seal(one.recipient(keys.publicKey), info, aad, aad, random);
    expect(() => other.seal(one.recipient(keys.publicKey), info, aad, aad, random)).toThrow(
      failsWith('unsupported_suite'),
    );
    expect(() => other.open(one.opener(keys.secretKey), sealed.encapsulation, info, aad, sealed.ciphertext)).toThrow(
      failsWith('unsupported_suite'),
    );
  });

  it.each(['', 'hpke', '__proto__'])('rejects the unknown name %p', (id) => {
    expect(() => sealingSuite(id)).toThrow(failsWith('unsupported_suite'));
  });
});
