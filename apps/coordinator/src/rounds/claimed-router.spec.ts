import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { claimedRouter } from '../state/contributions';

const body = (router: unknown): Buffer =>
  Buffer.from(
    encodeCanonical({
      boxes: [new Uint8Array(500)],
      header: { body: encodeCanonical({ round: 7, router, v: 1 }), signature: new Uint8Array(64) },
    }),
  );

it.each(['r', 'router-1', 'a'.repeat(23), 'b'.repeat(24), 'c'.repeat(64)])("finds %s in a contribution's bytes", (id) =>
  expect(claimedRouter(body(id))).toBe(id),
);

it.each([
  ['nothing', Buffer.alloc(0)],
  ['a body without the field', Buffer.from(encodeCanonical({ a: 1 }))],
  ['a numeric id', body(7)],
  ['an id that is too long', body('d'.repeat(65))],
  [
    'a body that ends after the field name',
    Buffer.concat([Buffer.alloc(10), Buffer.from([0x66]), Buffer.from('router')]),
  ],
])('returns undefined for %s', (_, bytes) => expect(claimedRouter(bytes)).toBeUndefined());

it('stops at the end of a truncated body', () => {
  const whole = body('router-1');
  expect(claimedRouter(whole.subarray(0, whole.indexOf('router-1') + 3))).toBe('rou');
});
