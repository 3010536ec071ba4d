import * as z from 'zod';
import { bytesUpTo } from '../messages/fields';
import {
  evidenceMessage,
  fleetDocumentsMessage,
  memberViewsMessage,
  policyMessage,
  signedMessage,
  transcriptMessage,
  workMessage,
} from '../messages';
import { encodeCanonical } from './canonical-cbor';
import { computeItemLimits } from './item-limits';

it('counts the items that a schema allows', () => {
  const none = computeItemLimits(z.string());
  const count = (schema: z.ZodType) => {
    const { items, objects } = computeItemLimits(schema);
    return [items - none.items + 1, objects - none.objects];
  };
  const pair = z.strictObject({ a: z.int(), b: bytesUpTo(5).optional() });
  expect(count(pair)).toEqual([3, 2]);
  expect(count(z.array(pair).min(1).max(10))).toEqual([31, 21]);
  expect(count(z.array(z.int()).max(10))).toEqual([11, 1]);
  expect(count(z.union([pair, z.literal('a')]))).toEqual([3, 2]);
  expect(count(z.unknown().pipe(pair))).toEqual([3, 2]);
  expect(count(z.preprocess(Number, z.int()))).toEqual([Infinity, Infinity]);
  expect(count(z.array(pair))).toEqual([Infinity, Infinity]);
  expect(count(z.record(z.string(), z.int()))).toEqual([Infinity, Infinity]);
});

// An empty byte string takes 1 byte on the wire but 130 in memory, so 30 MB of them could crash a coordinator.
const strict = [fleetDocumentsMessage, evidenceMessage, signedMessage, policyMessage];
// These messages may have millions of items, but never such small ones.
const long = [memberViewsMessage, transcriptMessage, workMessage];
it.each([...strict, ...long])('stops decoding a $type that has too many items', (message) => {
  const junk = encodeCanonical(Array.from({ length: 10_000 }, () => new Uint8Array()));
  expect(() => message.decode(junk)).toThrow('too many items for this message type');
});
