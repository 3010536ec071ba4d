import { type SecaggError } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { UnsafeDraw } from '@secagg/test-support/random';
import * as fc from 'fast-check';
import { type Tree } from './values';
import { encodeTree, someFaults } from './message';

const leaf = fc.oneof(
  fc.maxSafeInteger(),
  fc.boolean(),
  fc.constant(null),
  fc.string({ unit: 'grapheme' }),
  fc.uint8Array(),
);
const tree: fc.Arbitrary<Tree> = fc.letrec<{ node: Tree }>((tie) => ({
  node: fc.oneof(
    { maxDepth: 4 },
    leaf,
    fc.array(tie('node')),
    fc.dictionary(
      fc.string().filter((key) => key !== '__proto__'),
      tie('node'),
      { noNullPrototype: true },
    ),
  ),
})).node;

it('matches the canonical encoder if no faults are enabled', async () => {
  await fc.assert(
    fc.property(tree, (value) => expect(encodeTree(value, new UnsafeDraw('x'))).toEqual(encodeCanonical(value))),
  );
});

it('produces only canonical or rejected encodings if faults are enabled', async () => {
  await fc.assert(
    fc.property(tree, fc.string(), (value, seed) => {
      const bytes = encodeTree(value, new UnsafeDraw(seed), { ...someFaults, widerHead: 0.5 });
      try {
        expect(encodeCanonical(decodeCanonical(bytes))).toEqual(bytes);
      } catch (error) {
        expect((error as SecaggError).code).toMatch(/^(malformed|not_canonical)$/);
      }
    }),
  );
});
