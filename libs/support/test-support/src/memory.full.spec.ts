import { createHmac } from 'node:crypto';
import { traceMemory } from './memory';
import { random } from './random';

const secret = random(32);
const scratch = new Uint8Array(64);

it.each<[string, () => Uint8Array]>([
  ['a constructor', () => new Uint8Array(secret)],
  ['slice', () => secret.slice()],
  ['Buffer.concat', () => Buffer.concat([secret])],
  ['set', () => (scratch.set(secret, 5), scratch)],
])('finds a copy from %s until it is wiped', (_, copy) => {
  const trace = traceMemory(copy);
  expect(trace.findCopies(secret)).toHaveLength(1);
  trace.result.fill(0);
  expect(trace.findCopies(secret)).toEqual([]);
});

it('records the key of an HMAC', () => {
  expect(traceMemory(() => createHmac('sha256', secret)).keyMaterial).toEqual([secret]);
});
