/** Tests the limits on items with messages that are large enough to exhaust a decoder. */
import * as z from 'zod';
import { Encoded, encodeCanonical } from '../codec/canonical-cbor';
import { defineMessage } from './define';
import { bytesUpTo, maxCommittee, maxPieces } from './fields';
import { workMessage } from './work';

const MAX_ITEMS = 2 ** 24;
const MAX_OBJECTS = 2 ** 23;
const MAX_MISPLACED = 2 ** 18;
const MAX_ROSTER = 20_000;
const MAX_BYTES = 2 ** 28;
const TOO_MANY = 'too many items for this message type';

/** Encodes a list of at least 2^16 equal items without building it. */
function repeat(count: number, item: unknown): Encoded {
  const head = Buffer.from([0x9a, 0, 0, 0, 0]);
  head.writeUInt32BE(count, 1);
  const encoded = encodeCanonical(item);
  return new Encoded([head, Buffer.alloc(count * encoded.length, encoded)]);
}

describe('work', () => {
  const signed = { body: new Uint8Array(300), signature: new Uint8Array(64) };
  const round = { cluster: 'c0ffee00c0ffee00', round: 1, announcement: signed };
  const decided = { ...round, proposal: signed, decision: new Uint8Array(300) };
  const encode = (items: unknown) => encodeCanonical({ items, epoch_certificates: [] });

  it('accepts the longest lists of the largest fleet', () => {
    const routers = Array.from({ length: MAX_ROSTER }, (_, i) => i.toString(36));
    const needs = Array.from({ length: maxCommittee - 1 }, (_, to) => ({ to, routers }));
    const pieces = Array.from({ length: 1024 * maxPieces }, (_, i) => ({ group: i % 1024, piece: i >> 10 }));
    const bytes = encode([
      { kind: 'transfer', ...decided, needs },
      { kind: 'answer', ...decided, pieces, transfers: [signed] },
      ...Array.from({ length: 4094 }, () => ({ kind: 'attest', ...round })),
    ]);
    expect(Buffer.compare(encodeCanonical(workMessage.decode(bytes)), bytes)).toBe(0);
  });

  it('rejects too many integers', () => {
    expect(() => workMessage.decode(encodeCanonical(repeat(MAX_ITEMS, 0)))).toThrow(TOO_MANY);
  });

  it('rejects too many routers, although each list is within its limit', () => {
    const needs = Array.from({ length: 17 }, (_, to) => ({ to, routers: repeat(1_000_000, 'a') }));
    expect(() => workMessage.view(encode([{ kind: 'transfer', ...decided, needs }]))).toThrow(TOO_MANY);
  });
});

describe('when a schema has no limit', () => {
  it.each<[string, z.ZodType]>([
    ['a list', z.array(z.int())],
    ['a record', z.record(z.string(), z.int())],
    ['nested lists', z.array(z.array(z.int()).max(2 ** 20)).max(2 ** 20)],
  ])('limits the items of %s', (_, schema) => {
    const message = defineMessage('test', schema, MAX_BYTES);
    expect(() => message.decode(encodeCanonical(repeat(MAX_ITEMS, 0)))).toThrow(TOO_MANY);
  });

  it('limits the objects', () => {
    const message = defineMessage('test', z.unknown(), MAX_BYTES);
    const bytes = encodeCanonical([repeat(MAX_OBJECTS, []), new Uint8Array(8 * MAX_OBJECTS)]);
    expect(() => message.view(bytes)).toThrow(TOO_MANY);
  });

  it('accepts a large value of any structure', () => {
    const message = defineMessage('test', z.record(z.string(), z.unknown()), MAX_BYTES);
    const bytes = encodeCanonical({ a: [{ b: repeat(MAX_MISPLACED + 1, new Uint8Array(8)) }] });
    expect(Object.keys(message.view(bytes))).toEqual(['a']);
  });
});

describe('when a large message has many items in one field', () => {
  const schema = z.strictObject({
    names: z.array(z.string()),
    maps: z.array(z.strictObject({})),
    keys: z.array(bytesUpTo(32)),
    lists: z.array(z.array(z.int())),
    sums: z.custom<number[]>(Array.isArray).meta({ maxItems: MAX_ITEMS }),
    padding: z.custom<Uint8Array>(),
  });
  const empty = { names: [], maps: [], keys: [], lists: [], sums: [], padding: new Uint8Array(16 * MAX_MISPLACED) };
  const decode = (fields: object) => () =>
    defineMessage('test', schema, MAX_BYTES).view(encodeCanonical({ ...empty, ...fields }));

  it.each<[string, string, unknown]>([
    ['integers in an unknown field', 'later', 0],
    ['byte strings instead of texts', 'names', new Uint8Array()],
    ['lists instead of texts', 'names', []],
    ['maps instead of texts', 'names', {}],
    ['maps instead of byte strings', 'keys', {}],
    ['unknown fields in its maps', 'maps', { a: 0 }],
  ])('stops decoding %s', (_, field, item) => {
    expect(decode({ [field]: repeat(MAX_MISPLACED + 1, item) })).toThrow(TOO_MANY);
  });

  it.each<[string, unknown]>([
    ['names', 'a'],
    ['maps', {}],
    ['keys', new Uint8Array(1)],
    ['lists', []],
    ['sums', 0],
  ])('accepts the right kind of item in %s', (field, item) => {
    expect(decode({ [field]: repeat(MAX_MISPLACED + 1, item) })).not.toThrow();
  });

  it("names a later release's field", () => {
    expect(decode({ later: repeat(MAX_MISPLACED - 1, 0) })).toThrow('Unrecognized key: "later"');
  });
});

describe('when a message has many invalid elements', () => {
  const isValid = jest.fn((name: string) => name !== '');
  const group = z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('numbers'), list: z.array(z.int()) }),
    z.strictObject({ kind: z.literal('names'), list: z.array(z.string().refine(isValid, 'is empty')).optional() }),
  ]);
  const message = defineMessage('test', z.strictObject({ groups: z.array(group) }), MAX_BYTES);
  const valid = { kind: 'names', list: ['a', 'b'] };
  const invalid = { kind: 'names', list: repeat(200_000, '') };

  it('reports the first without validating the others', () => {
    const bytes = encodeCanonical({ groups: [valid, invalid, invalid, invalid] });
    expect(() => message.decode(bytes)).toThrow('test.groups.1.list.0: is empty');
    expect(isValid.mock.calls.length).toBeLessThan(20);
  });

  it('does not overflow the stack, even if the message is short', () => {
    expect(() => message.decode(encodeCanonical({ groups: [invalid] }))).toThrow('test.groups.0.list.0: is empty');
  });

  it.each([null, 1, {}, { kind: 'names', list: {} }])('reports the malformed element %j', (first) => {
    const bytes = encodeCanonical({ groups: [{ kind: 'names' }, first, invalid, invalid] });
    expect(() => message.decode(bytes)).toThrow('test.groups.1');
  });
});
