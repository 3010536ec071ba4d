import * as fc from 'fast-check';
import { merkleTree, type ProvenLeaf, verifyNeighbours } from './merkle';

const makeLeaves = (size: number) => Array.from({ length: size }, (_, i) => Uint8Array.of(i, 255 - i));
const proven = (tree: ReturnType<typeof merkleTree>, leaves: Uint8Array[], index: number): ProvenLeaf | undefined =>
  index < 0 || index >= leaves.length ? undefined : { leaf: leaves[index], index, path: tree.proof(index) };

/** Every gap in every tree of 0 to 40 leaves: before the first leaf, between two leaves and after the last. */
const gaps = Array.from({ length: 41 }, (_, size) => size).flatMap((size) => {
  const leaves = makeLeaves(size);
  const tree = merkleTree(leaves);
  return Array.from({ length: size + 1 }, (_, gap) => ({
    size,
    gap,
    tree,
    leaves,
    before: proven(tree, leaves, gap - 1),
    after: proven(tree, leaves, gap),
  }));
});

describe('verifyNeighbours', () => {
  it('accepts every gap in every list of up to 40 leaves', () => {
    for (const { size, before, after, tree } of gaps)
      expect(verifyNeighbours(before, after, size, tree.root)).toBe(true);
  });

  it('rejects a wrong size, a wrong root or a missing neighbour', () => {
    for (const { size, before, after, tree } of gaps) {
      const other = merkleTree(makeLeaves(size + 1)).root;
      expect(verifyNeighbours(before, after, size, other)).toBe(false);
      // The size determines which leaf is last. An audit path does not reveal it, so the caller must supply it.
      if (!after)
        for (const wrong of [size - 1, size + 1]) expect(verifyNeighbours(before, after, wrong, tree.root)).toBe(false);
      if (before) expect(verifyNeighbours(undefined, after, size, tree.root)).toBe(false);
      if (after) expect(verifyNeighbours(before, undefined, size, tree.root)).toBe(false);
    }
  });

  it('rejects leaves that are not adjacent', () => {
    for (const { size, gap, before, leaves, tree } of gaps) {
      if (!before) continue;
      for (let index = 0; index < size; index++) {
        if (index !== gap) expect(verifyNeighbours(before, proven(tree, leaves, index), size, tree.root)).toBe(false);
      }
    }
  });

  it('rejects an altered leaf, path or index', async () => {
    const some = fc.constantFrom(...gaps.filter(({ size }) => size > 0));
    await fc.assert(
      fc.property(some, fc.boolean(), fc.nat(), fc.nat(7), ({ size, before, after, tree }, first, at, bit) => {
        const which = before && (first || !after) ? 'before' : 'after';
        const genuine = (which === 'before' ? before : after) as ProvenLeaf;
        const check = (changed: ProvenLeaf) =>
          verifyNeighbours(which === 'before' ? changed : before, which === 'after' ? changed : after, size, tree.root);
        const turned = (bytes: Uint8Array) =>
          bytes.map((byte, i) => (i === at % bytes.length ? byte ^ (1 << bit) : byte));
        expect(check({ ...genuine, leaf: turned(genuine.leaf) })).toBe(false);
        genuine.path.forEach((_, level) => {
          expect(check({ ...genuine, path: genuine.path.map((hash, i) => (i === level ? turned(hash) : hash)) })).toBe(
            false,
          );
          expect(check({ ...genuine, path: genuine.path.filter((_hash, i) => i !== level) })).toBe(false);
        });
        expect(check({ ...genuine, path: [...genuine.path, new Uint8Array(32).fill(at)] })).toBe(false);
        expect(check({ ...genuine, path: [...genuine.path, new Uint8Array(31)] })).toBe(false);
        for (const index of [genuine.index + 1, genuine.index - 1, -1, 0.5, Number.NaN, size]) {
          if (index !== genuine.index) expect(check({ ...genuine, index })).toBe(false);
        }
      }),
      { numRuns: 500 },
    );
  });
});
