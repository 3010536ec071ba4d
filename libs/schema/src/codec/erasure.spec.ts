import { traceMemory } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { encodeCanonical } from './canonical-cbor';

const secret = random(32);

it.each([
  ['a short message', [secret]],
  ['a message that flushes the scratch buffer', [secret, new Uint8Array(4096)]],
])('leaves no copy of a secret in %s', (_, message) => {
  expect(traceMemory(() => encodeCanonical(message).fill(0)).findCopies(secret)).toEqual([]);
});

it('leaves no copy of a text that it rejects', () => {
  const text = 'a secret that precedes a lone surrogate';
  const trace = traceMemory(() => expect(() => encodeCanonical([secret, `${text}\ud800`])).toThrow());
  expect(trace.findCopies(Buffer.from(text))).toEqual([]);
});
