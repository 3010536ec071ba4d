/** Generates the test vectors for hashes and Merkle trees. */
import { merkleTree } from '@secagg/crypto';
import { domainHash, domainMessage, type HashPart } from '@secagg/crypto/internal/transcript/hashing';
import { hex, unsafeBytes } from './bytes';
import { type Hex, type VectorFile } from './formats';

const describe = (part: HashPart) =>
  typeof part === 'string' ? { text: part } : typeof part === 'number' ? { number: part } : { hex: hex(part) };

interface HashingCase {
  readonly label: string;
  readonly parts: readonly ({ readonly text: string } | { readonly number: number } | { readonly hex: Hex })[];
  readonly message: Hex;
  readonly digest: Hex;
}

export function generateHashingVectors(): VectorFile<HashingCase> {
  const inputs: [string, HashPart[]][] = [
    ['empty', []],
    ['one-text', ['router-1']],
    ['borders', ['ab', 'c']],
    ['borders', ['a', 'bc']],
    ['empty-part', ['']],
    ['unicode', ['Zürich', '路由器', '🛰']],
    ['numbers', [0, 1, 255, 2 ** 32, Number.MAX_SAFE_INTEGER]],
    ['bytes', [unsafeBytes('hashing/bytes', 32), new Uint8Array(0), Uint8Array.of(0)]],
    ['mixed', ['fleet-1', 42, unsafeBytes('hashing/mixed', 32), 'router-7']],
    ['long', [unsafeBytes('hashing/long', 3000)]],
  ];
  return {
    about:
      'domainHash(label, parts) = SHA-256 of message; message = lp("secagg/1/" || label) || lp(part) || ..; lp(x) =' +
      ' length of x as 4 bytes big-endian, then x; text as UTF-8, numbers as 8 bytes big-endian',
    cases: inputs.map(([label, parts]) => ({
      label,
      parts: parts.map(describe),
      message: hex(domainMessage(label, ...parts)),
      digest: hex(domainHash(label, ...parts)),
    })),
  };
}

interface MerkleVectors {
  readonly about: string;
  readonly leaves: readonly Hex[];
  readonly trees: readonly { readonly size: number; readonly root: Hex; readonly paths: readonly (readonly Hex[])[] }[];
}

export function generateMerkleVectors(): MerkleVectors {
  const leaves = Array.from({ length: 11 }, (_, i) => unsafeBytes(`merkle/${i}`, 7 * i));
  return {
    about: 'RFC 6962 section 2.1 over the first `size` leaves, with the audit path of every leaf',
    leaves: leaves.map(hex),
    trees: Array.from({ length: leaves.length + 1 }, (_, size) => {
      const tree = merkleTree(leaves.slice(0, size));
      return {
        size,
        root: hex(tree.root),
        paths: Array.from({ length: size }, (_unused, index) => tree.proof(index).map(hex)),
      };
    }),
  };
}

interface MessageHashVectors {
  readonly about: string;
  readonly hashes: readonly MessageHashCase[];
  readonly groups: readonly GroupCase[];
}

interface MessageHashCase {
  readonly name: string;
  readonly label: string;
  readonly parts: readonly Hex[];
  readonly digest: Hex;
}

interface GroupCase {
  readonly epoch_hash: Hex;
  readonly cluster: string;
  readonly round: number;
  readonly router: string;
  readonly groups: number;
  readonly group: number;
}

/**
 * Generates the vectors for the hashes by which messages refer to each other. Bodies are opaque here, because their
 * encoding has its own vectors.
 */
export function generateMessageHashVectors(): MessageHashVectors {
  const body = (name: string, length = 90) => unsafeBytes(`messages/${name}`, length);
  const hashes: [name: string, label: string, parts: HashPart[]][] = [
    ['config_hash', 'round-config', [body('announcement')]],
    ['epoch_hash', 'epoch', [body('epoch')]],
    ['header_hash', 'contribution-header', [body('header')]],
    ['decision_hash', 'decision', [body('decision')]],
    [
      'reports_hash',
      'reports',
      [body('report/0'), body('report/0/signature', 64), body('report/1'), body('report/1/signature', 64)],
    ],
    ['ciphertext_digest', 'ciphertext-digest', [body('ciphertext', 6144)]],
    ['commitments_digest', 'commitments-digest', [body('commitments', 4 * 32)]],
    ['box_digest', 'box-digest', [body('encapsulation', 32), body('box', 96 + 16)]],
  ];
  return {
    about:
      'digest = domainHash(label, parts), see hashing.json; group = first 6 bytes of domainHash("group", ' +
      'epoch_hash, cluster, round, router), big-endian, mod groups',
    hashes: hashes.map(([name, label, parts]) => ({
      name,
      label,
      parts: parts.map((part) => hex(part as Uint8Array)),
      digest: hex(domainHash(label, ...parts)),
    })),
    groups: Array.from({ length: 12 }, (_, i) => {
      const place = {
        epoch_hash: body('epoch', 32),
        cluster: '0123456789abcdef',
        round: 1 + (i % 3),
        router: `router-${i}`,
        groups: 1 + (i % 5),
      };
      const digest = domainHash('group', place.epoch_hash, place.cluster, place.round, place.router);
      return {
        ...place,
        epoch_hash: hex(place.epoch_hash),
        group: Buffer.from(digest).readUIntBE(0, 6) % place.groups,
      };
    }),
  };
}
