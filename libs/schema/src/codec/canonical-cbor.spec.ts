import { decode, encode, rfc8949EncodeOptions } from 'cborg';
import { codePoint } from '@secagg/test-support/code-point';
import * as fc from 'fast-check';
import { SecaggError } from '../problems';
import { decodeCanonical, encodeCanonical, Encoded, itemsIn, viewCanonical } from './canonical-cbor';

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');
const getErrorCode = (run: () => unknown): string | undefined => {
  try {
    run();
  } catch (error) {
    if (error instanceof SecaggError) return error.code;
    throw error;
  }
  return undefined;
};

const value = fc.letrec((tie) => ({
  any: fc.oneof(
    { depthSize: 'small' },
    fc.maxSafeInteger().map((n) => (Object.is(n, -0) ? 0 : n)),
    fc.string({ unit: codePoint }),
    fc.string({ maxLength: 60 }),
    fc.boolean(),
    fc.constant(null),
    fc.uint8Array({ maxLength: 300 }),
    fc.array(tie('any'), { maxLength: 5 }),
    fc.dictionary(
      fc.string().filter((key) => key !== '__proto__'),
      tie('any'),
      { maxKeys: 5, noNullPrototype: true },
    ),
  ),
})).any;

describe('canonical CBOR', () => {
  // Test vectors from RFC 8949 appendix A.
  it.each([
    [0, '00'],
    [23, '17'],
    [24, '1818'],
    [1000, '1903e8'],
    [1000000000000, '1b000000e8d4a51000'],
    [-1, '20'],
    [-1000, '3903e7'],
    [new Uint8Array([1, 2, 3, 4]), '4401020304'],
    ['IETF', '6449455446'],
    ['ü', '62c3bc'],
    [[1, [2, 3], [4, 5]], '8301820203820405'],
    [{ a: 1, b: [2, 3] }, 'a26161016162820203'],
    [false, 'f4'],
    [null, 'f6'],
  ])('encodes %p as in the RFC', (item, expected) => expect(hex(encodeCanonical(item))).toBe(expected));

  it('orders map keys by their encoded bytes', () => {
    expect(hex(encodeCanonical({ aa: 1, z: 2, b: 3 }))).toBe('a3616203617a0262616101');
  });

  // A decoder that stripped or normalised any of these would give one value two encodings.
  it.each([
    ['a byte order mark', '\ufeff'],
    ['a combining accent', 'e\u0301'],
    ['a replacement character', '\ufffd'],
    ['a null character', '\0'],
    ['white space', ' \r\n'],
  ])('preserves %s in texts and map keys', (_name, part) => {
    for (const text of [part, `${part}a`, `a${part}`, `${part}${'a'.repeat(100)}`])
      expect(decodeCanonical(encodeCanonical({ [text]: text }))).toEqual({ [text]: text });
  });

  it('round-trips every supported value to identical bytes', async () => {
    await fc.assert(
      fc.property(value, (item) => {
        const bytes = encodeCanonical(item);
        expect(hex(encodeCanonical(decodeCanonical(bytes)))).toBe(hex(bytes));
      }),
    );
  });

  it.each([
    ['a non-shortest integer', '1817', 'not_canonical'],
    ['2^8 - 1 in two bytes', '1900ff', 'not_canonical'],
    ['2^16 - 1 in four bytes', '1a0000ffff', 'not_canonical'],
    ['2^32 - 1 in eight bytes', '1b00000000ffffffff', 'not_canonical'],
    ['a non-shortest length', '580141', 'not_canonical'],
    ['an unsorted map', 'a2616201616101', 'not_canonical'],
    ['a duplicate key', 'a2616101616102', 'malformed'],
    ['an indefinite length', '9f01ff', 'malformed'],
    ['a float', 'fb3ff8000000000000', 'malformed'],
    ['an integral float', 'fb3ff0000000000000', 'malformed'],
    ['negative zero', 'fb8000000000000000', 'malformed'],
    ['NaN', 'f97e00', 'malformed'],
    ['undefined', 'f7', 'malformed'],
    ['a tag', 'c000', 'malformed'],
    ['2^53', '1b0020000000000000', 'malformed'],
    ['-2^53', '3b001fffffffffffff', 'malformed'],
    ['a map key that is not text', 'a10101', 'malformed'],
    ['text that is not UTF-8', '61ff', 'malformed'],
    ['a surrogate in UTF-8', '63eda080', 'malformed'],
    ['more items than bytes', '9b001fffffffffffff', 'malformed'],
    ['trailing bytes', '0000', 'malformed'],
    ['a truncated string', '6441', 'malformed'],
    ['nothing', '', 'malformed'],
    ['a key that would set the prototype', 'a1695f5f70726f746f5f5fa0', 'malformed'],
  ])('rejects %s', (_name, bytes, code) => {
    expect(getErrorCode(() => decodeCanonical(Buffer.from(bytes, 'hex')))).toBe(code);
  });

  it('accepts random bytes only if they are canonical', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        let decoded: unknown;
        try {
          decoded = decodeCanonical(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(SecaggError);
          return;
        }
        expect(hex(encodeCanonical(decoded))).toBe(hex(bytes));
      }),
      { numRuns: 2000 },
    );
  });

  it('encodes identically to an independent implementation', async () => {
    await fc.assert(
      fc.property(value, (item) => {
        expect(hex(encodeCanonical(item))).toBe(hex(encode(item, rfc8949EncodeOptions)));
      }),
    );
  });

  it('decodes identically to an independent implementation', async () => {
    await fc.assert(
      fc.property(value, (item) => {
        const bytes = encode(item, rfc8949EncodeOptions);
        expect(decodeCanonical(bytes)).toEqual(decode(bytes));
      }),
    );
  });

  it('splits an encoding into items and reassembles it', async () => {
    await fc.assert(
      fc.property(value, fc.array(value), (first, others) => {
        const list = [first, ...others];
        const items = itemsIn(encodeCanonical(list));
        expect(items.map(hex)).toEqual(list.map((item) => hex(encodeCanonical(item))));
        expect(itemsIn(encodeCanonical({ a: list, b: 1 })).map(hex)).toEqual([
          '6161',
          hex(encodeCanonical(list)),
          '6162',
          '01',
        ]);
        const parts = items.map((item) => new Encoded([item.subarray(0, 1), item.subarray(1)]));
        expect(hex(encodeCanonical(['before', ...parts, 'after']))).toBe(
          hex(encodeCanonical(['before', ...list, 'after'])),
        );
      }),
    );
  });

  it('rejects every mutated encoding that is not canonical', async () => {
    const flipped = fc.tuple(
      value.map((item) => encodeCanonical(item)),
      fc.nat(),
      fc.integer({ min: 1, max: 255 }),
    );
    await fc.assert(
      fc.property(flipped, ([bytes, position, change]) => {
        const changed = bytes.slice();
        changed[position % changed.length] ^= change;
        let decoded: unknown;
        try {
          decoded = decodeCanonical(changed);
        } catch (error) {
          expect(error).toBeInstanceOf(SecaggError);
          return;
        }
        expect(hex(encode(decoded, rfc8949EncodeOptions))).toBe(hex(changed));
      }),
      { numRuns: 2000 },
    );
  });

  it('shares no memory with its inputs', () => {
    const secret = new Uint8Array(32).fill(7);
    const bytes = encodeCanonical({ secret });
    const decoded = decodeCanonical(bytes) as { secret: Uint8Array };
    bytes.fill(0);
    secret.fill(0);
    expect(decoded.secret).toEqual(new Uint8Array(32).fill(7));
    expect(hex(encodeCanonical({ a: 1 }))).toBe('a1616101');
  });

  it.each([10, 100_000])('zeroes the scratch buffer after encoding %i secrets', (count) => {
    const slice = jest.spyOn(Uint8Array.prototype, 'slice');
    encodeCanonical(0);
    const [shared] = slice.mock.contexts as [Uint8Array];
    slice.mockRestore();
    const secret = 'geheimnis-'.repeat(5);
    encodeCanonical([...Array.from({ length: count }, () => secret), `${secret}ü`, `${secret}${'€'.repeat(1000)}`]);
    expect(shared.length).toBeGreaterThan(10_000);
    expect(shared.every((byte) => byte === 0)).toBe(true);
  });

  it.each([100, 2047, 2048, 70_000])('encodes values larger than the scratch buffer, in parts of %p', (length) => {
    const item = Array.from({ length: Math.ceil(200_000 / length) }, (_, i) => [
      new Uint8Array(length).fill(i),
      'x'.repeat(length),
      'ü'.repeat(length),
      i,
    ]);
    const bytes = encodeCanonical(item);
    expect(Buffer.compare(bytes, encode(item, rfc8949EncodeOptions))).toBe(0);
    expect(Buffer.compare(encodeCanonical(decodeCanonical(bytes)), bytes)).toBe(0);
  });

  it('returns views only from viewCanonical', () => {
    const bytes = encodeCanonical([new Uint8Array(8).fill(1)]);
    const [copy] = decodeCanonical(bytes) as [Uint8Array];
    const [view] = viewCanonical(Buffer.from(bytes.buffer)) as [Uint8Array];
    bytes.fill(9);
    expect(copy).toEqual(new Uint8Array(8).fill(1));
    expect(view).toEqual(new Uint8Array(8).fill(9));
  });

  it.each(['\ud800', { '\udfff': 1 }, undefined, 1n, () => 1, Symbol('s')])('does not encode %p', (item) => {
    expect(getErrorCode(() => encodeCanonical(item))).toBe('invalid');
  });

  it('rejects excessive nesting without overflowing the stack', () => {
    expect(getErrorCode(() => decodeCanonical(new Uint8Array(200000).fill(0x81)))).toBe('malformed');
  });

  it.each([1.5, NaN, Infinity, -0, 2 ** 53])('does not encode %p', (number) => {
    expect(getErrorCode(() => encodeCanonical({ number }))).toBe('invalid');
  });
});

describe('when a long list of strings was decoded before', () => {
  const keys = Array.from({ length: 2000 }, (_, i) => `model:task-${i}`);
  const bytes = encodeCanonical({ keys, more: 1 });
  beforeEach(() => (decodeCanonical(bytes) as { keys: string[] }).keys.fill('modified by the caller'));

  it('decodes the same list again', () => {
    expect(decodeCanonical(bytes)).toEqual({ keys, more: 1 });
  });

  it('decodes a list that differs in one byte', () => {
    for (const index of [0, 1000, 1999]) {
      const changed = keys.map((key, i) => (i === index ? key.replace('model', 'modem') : key));
      expect(decodeCanonical(encodeCanonical(changed))).toEqual(changed);
    }
  });

  it('still rejects a truncated list and too many items', () => {
    expect(getErrorCode(() => decodeCanonical(encodeCanonical(keys).subarray(0, -1)))).toBe('malformed');
    expect(getErrorCode(() => decodeCanonical(bytes, { items: 2002, objects: 10 }))).toBe('too_large');
    expect(decodeCanonical(bytes, { items: 2003, objects: 10 })).toEqual({ keys, more: 1 });
  });
});
