import { hash } from 'node:crypto';
import { SecaggError } from '@secagg/schema';
import { checkByteList, checkBytes } from '@secagg/schema/internal/bytes';
import { sha256 } from './hashing';

/**
 * A Merkle tree over an ordered list of byte strings, as defined for Certificate Transparency (RFC 6962 section 2.1):
 *
 *     leaf(d)    = SHA-256(0x00 || d)
 *     node(l, r) = SHA-256(0x01 || l || r)
 *     root()     = SHA-256("")
 *     root(D[n]) = node(root(D[0:k]), root(D[k:n])), k the largest power of two below n
 *
 * The two prefixes prevent an inner node from being presented as a leaf. The protocol commits to a round's set with one
 * leaf per contribution header, so that a router can check its receipt without fetching every header.
 */
export interface MerkleTree {
  /** The number of leaves. */
  readonly size: number;
  /** The 32-byte root hash. */
  readonly root: Uint8Array;
  /**
   * Returns the audit path of a leaf (RFC 6962 section 2.1.1): at most ceil(log2(size)) 32-byte sibling hashes, from
   * the leaf upwards.
   *
   * @param index The leaf's index, from 0 to size - 1.
   * @throws SecaggError `invalid` if the index is out of range.
   */
  proof(index: number): Uint8Array[];
}

const HASH_BYTES = 32;
/** The root of the empty tree. */
const emptyRoot = hash('sha256', '', 'buffer');

/**
 * Builds a Merkle tree with O(n) hashes, after which each proof is only a lookup.
 * @example
 * ```ts
 * import { merkleTree, verifyInclusion } from '@secagg/crypto';
 *
 * const tree = merkleTree(['a', 'b', 'c'].map((leaf) => Buffer.from(leaf)));
 * console.log(verifyInclusion(Buffer.from('b'), 1, tree.size, tree.proof(1), tree.root)); // true
 * ```
 */
export function merkleTree(leaves: readonly Uint8Array[]): MerkleTree {
  checkByteList('leaves', leaves);
  // The recursive definition splits at a power of two. That gives the same tree as pairing neighbours level by level
  // and promoting an unpaired last node unchanged.
  const levels = [leaves.map(leafHash)];
  for (let level = levels[0]; level.length > 1;) {
    const above: Uint8Array[] = [];
    for (let i = 0; i < level.length; i += 2) {
      const left = level[i];
      const right = level[i + 1];
      above.push(right === undefined ? left : nodeHash(left, right));
    }
    levels.push(above);
    level = above;
  }
  const top = (levels.at(-1) as Uint8Array[])[0];
  const size = leaves.length;
  return {
    size,
    root: Uint8Array.from(top ?? emptyRoot),
    proof: (index) => {
      if (!Number.isInteger(index) || index < 0 || index >= size)
        throw new SecaggError('invalid', `leaf index ${index} is out of range for a tree of ${size} leaves`);
      return auditPath(levels, index);
    },
  };
}

/** Returns the root of the {@link MerkleTree} over `leaves`. */
export function merkleRoot(leaves: readonly Uint8Array[]): Uint8Array {
  return merkleTree(leaves).root;
}

/**
 * Returns whether `leaf` is at position `index` in the tree of `size` leaves with this root (RFC 9162 section 2.1.3.2).
 * Returns false, without throwing, for any malformed proof, including a path of the wrong length.
 * @throws SecaggError `invalid` if an argument has the wrong type.
 */
export function verifyInclusion(
  leaf: Uint8Array,
  index: number,
  size: number,
  path: readonly Uint8Array[],
  root: Uint8Array,
): boolean {
  checkBytes('leaf', leaf);
  checkByteList('path', path);
  checkBytes('root', root);
  if (!Number.isSafeInteger(size) || !Number.isSafeInteger(index) || index < 0 || index >= size) return false;
  let position = index;
  let last = size - 1;
  let node = leafHash(leaf);
  for (const sibling of path) {
    if (sibling.length !== HASH_BYTES || last === 0) return false;
    if (position % 2 === 1 || position === last) {
      node = nodeHash(sibling, node);
      // An unpaired last node was promoted unchanged, so skip the levels up to where it has a left sibling.
      while (position % 2 === 0 && position > 0) {
        position /= 2;
        last /= 2;
      }
    } else {
      node = nodeHash(node, sibling);
    }
    position = Math.floor(position / 2);
    last = Math.floor(last / 2);
  }
  return last === 0 && Buffer.compare(node, root) === 0;
}

function auditPath(levels: readonly Uint8Array[][], index: number): Uint8Array[] {
  const path: Uint8Array[] = [];
  let position = index;
  for (const level of levels) {
    const sibling = level[position % 2 === 0 ? position + 1 : position - 1];
    if (sibling !== undefined) path.push(Uint8Array.from(sibling));
    position = Math.floor(position / 2);
  }
  return path;
}

/** The protocol's leaves are hashes, so one buffer serves almost every leaf, and another serves every inner node. */
const hashLeaf = new Uint8Array(1 + HASH_BYTES);
const innerNode = new Uint8Array(1 + 2 * HASH_BYTES).fill(1);

function leafHash(data: Uint8Array): Uint8Array {
  const message = data.length === HASH_BYTES ? hashLeaf : new Uint8Array(1 + data.length);
  message.set(data, 1);
  return sha256(message);
}

/** Both arguments must be 32 bytes long. */
function nodeHash(left: Uint8Array, right: Uint8Array): Uint8Array {
  innerNode.set(left, 1);
  innerNode.set(right, 1 + HASH_BYTES);
  return sha256(innerNode);
}

// A value's absence from a sorted list is proven by the two adjacent leaves between which it would belong.

/** A leaf of a {@link merkleTree}, with its index and audit path. */
export interface ProvenLeaf {
  readonly leaf: Uint8Array;
  readonly index: number;
  readonly path: readonly Uint8Array[];
}

/**
 * Returns whether `before` immediately precedes `after` in the tree of `size` leaves with this root. Without `before`,
 * `after` must be the first leaf. Without `after`, `before` must be the last. Without either, the tree must be empty.
 * Returns false, without throwing, for any malformed proof.
 *
 * `size` must come from a trusted source, because audit paths do not always determine it. The caller must also check
 * that the absent value sorts between the two leaves.
 */
export function verifyNeighbours(
  before: ProvenLeaf | undefined,
  after: ProvenLeaf | undefined,
  size: number,
  root: Uint8Array,
): boolean {
  checkBytes('root', root);
  if (!before && !after) return size === 0 && Buffer.compare(root, emptyRoot) === 0;
  const gap = before ? before.index + 1 : 0;
  if (gap !== (after ? after.index : size)) return false;
  return [before, after].every((found) => !found || verifyInclusion(found.leaf, found.index, size, found.path, root));
}
