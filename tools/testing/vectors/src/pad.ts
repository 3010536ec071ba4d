/** Generates the test vectors for the `pad` suite: packed words, keystreams and whole rounds. */
import { padContext, type PadRound } from '@secagg/crypto/internal/pad/keystream';
import { encryptVector } from '@secagg/crypto/internal/pad/pad-cipher';
import { pack, WordSum } from '@secagg/crypto/internal/pad/words';
import { pieces } from '@secagg/crypto/internal/replication/committee';
import { drawSeeds } from '@secagg/crypto/internal/replication/seeds';
import { domainMessage, lengthPrefixed } from '@secagg/crypto/internal/transcript/hashing';
import { type SubsetMask } from '@secagg/schema';
import { hex, unsafeBytes, unsafeInteger } from './bytes';
import { type Contribution, type Hex, type RoundFields, type VectorFile } from './formats';

interface PackingCase {
  readonly bits: number;
  readonly words: readonly number[];
  readonly packed: Hex;
}

interface InvalidPacking {
  readonly bits: number;
  readonly dimension: number;
  readonly packed: Hex;
  readonly code: 'malformed' | 'not_canonical';
}

interface PackingVectors extends VectorFile<PackingCase> {
  readonly refused: readonly InvalidPacking[];
}

export function generatePackingVectors(): PackingVectors {
  const shapes: [bits: number, dimension: number][] = [
    [1, 11],
    [7, 9],
    [8, 3],
    [13, 5],
    [16, 3],
    [17, 8],
    [31, 3],
    [32, 2],
    [33, 7],
    [40, 5],
    [42, 4],
    [47, 5],
    [48, 3],
  ];
  const cases = shapes.map(([bits, dimension]) => {
    const words = Array.from({ length: dimension }, (_, i) => unsafeInteger(`packing/${bits}/${i}`, 2 ** bits));
    words[0] = 2 ** bits - 1;
    return { bits, words, packed: hex(pack(Float64Array.from(words), bits)) };
  });
  return {
    about:
      'word i occupies bits [i*b, (i+1)*b) of the string, least significant first, bit 0 of byte 0 first; ' +
      'ceil(d*b/8) bytes, zero bits after the last word. Every string under `refused` is not an encoding',
    cases,
    refused: [
      { bits: 13, dimension: 5, packed: '00'.repeat(8), code: 'malformed' },
      { bits: 13, dimension: 5, packed: '00'.repeat(10), code: 'malformed' },
      { bits: 13, dimension: 5, packed: '00'.repeat(8) + '02', code: 'not_canonical' },
      { bits: 13, dimension: 5, packed: '00'.repeat(8) + '80', code: 'not_canonical' },
      { bits: 1, dimension: 11, packed: '0008', code: 'not_canonical' },
    ],
  };
}

const rounds: (PadRound & { name: string })[] = [
  {
    name: 'plain',
    suite: 'pad',
    fleet: 'fleet-1',
    cluster: '0123456789abcdef',
    round: 1,
    configHash: unsafeBytes('keystream/config/1', 32),
  },
  {
    name: 'long',
    suite: 'pad',
    fleet: 'flotte-é',
    cluster: hex(unsafeBytes('keystream/cluster', 32)),
    round: 2 ** 40 + 3,
    configHash: unsafeBytes('keystream/config/2', 32),
  },
  {
    name: 'key of another suite',
    suite: 'rlwe-4096',
    fleet: 'fleet-1',
    cluster: '0123456789abcdef',
    round: 1,
    configHash: unsafeBytes('keystream/config/1', 32),
  },
];

interface KeystreamCase extends RoundFields {
  readonly router: string;
  readonly piece: number;
  readonly seed: Hex;
  readonly info: Hex;
  readonly key: Hex;
  readonly bits: number;
  readonly words: readonly number[];
}

export function generateKeystreamVectors(): VectorFile<KeystreamCase> {
  const streams: [router: string, piece: number, bits: number][] = [
    ['router-1', 0, 48],
    ['router-1', 0b011, 42],
    ['router-2', 2 ** 29 + 1, 17],
  ];
  const cases = rounds.flatMap((round) =>
    streams.map(([router, piece, bits]) => {
      const seed = unsafeBytes(`keystream/seed/${router}/${piece}`, 32);
      const key = padContext(round)(router).streamKey(piece as SubsetMask, seed);
      const sum = new WordSum(12, bits);
      sum.addKeystream(key);
      return {
        suite: round.suite,
        fleet: round.fleet,
        cluster: round.cluster,
        round: round.round,
        config_hash: hex(round.configHash),
        router,
        piece,
        seed: hex(seed),
        info: hex(keystreamInfo(round, router, piece)),
        key: hex(key),
        bits,
        words: [...sum.toSigned()].map((word) => (word < 0 ? word + 2 ** bits : word)),
      };
    }),
  );
  return {
    about:
      'key = HKDF-SHA256(ikm = seed, salt empty, info, 32 bytes); info = lp("secagg/1/pad/keystream") || lp(suite) ' +
      '|| lp(fleet) || lp(cluster) || lp(round, 8 bytes) || lp(config_hash) || lp(router) || lp(piece, 4 bytes); ' +
      'words = AES-256-CTR from a zero counter block, 6 bytes each, little-endian, masked to `bits`',
    cases,
  };
}

function keystreamInfo(round: PadRound, router: string, piece: number): Uint8Array {
  const mask = Buffer.alloc(4);
  mask.writeUInt32BE(piece);
  const shared = domainMessage('pad/keystream', round.suite, round.fleet, round.cluster, round.round, round.configHash);
  return Buffer.concat([shared, lengthPrefixed(router, mask)]);
}

interface EncryptionCase extends RoundFields {
  readonly m: number;
  readonly t: number;
  readonly bits: number;
  readonly dimension: number;
  readonly contributions: readonly Contribution[];
  readonly ciphertext_sum: Hex;
  readonly piece_sums: readonly { readonly piece: SubsetMask; readonly sum: Hex }[];
  readonly sum: readonly number[];
}

/** Generates small, complete rounds: the routers' ciphertexts, the answers for each piece, and the published sum. */
export function generateEncryptionVectors(): VectorFile<EncryptionCase> {
  const shapes = [
    { m: 4, t: 2, bits: 20, dimension: 5, routers: 3 },
    { m: 3, t: 1, bits: 48, dimension: 4, routers: 2 },
    { m: 5, t: 3, bits: 42, dimension: 9, routers: 4 },
  ];
  return {
    about:
      'y = x + sum over S of the keystream of S, mod 2^bits, packed; piece_sums: per piece, the sum of the ' +
      'keystreams of all routers, packed; sum = sum of ciphertexts - sum of piece_sums, as signed integers',
    cases: shapes.map(encryptionCase),
  };
}

function encryptionCase({
  m,
  t,
  bits,
  dimension,
  routers,
}: {
  m: number;
  t: number;
  bits: number;
  dimension: number;
  routers: number;
}): EncryptionCase {
  const name = `encryption/${m}-${t}`;
  const context = {
    suite: 'pad',
    fleet: 'fleet-1',
    cluster: 'c0ffee00c0ffee00',
    round: 7,
    configHash: unsafeBytes(`${name}/config`, 32),
  };
  const pads = padContext(context);
  const all = pieces(m, t);
  const limit = Math.floor(2 ** (bits - 1) / routers) - 1;
  const total = new WordSum(dimension, bits);
  const pieceSums = new Map(all.map((piece) => [piece, new WordSum(dimension, bits)]));

  const contributions = Array.from({ length: routers }, (_, i) => {
    const router = `router-${i}`;
    const values = Array.from(
      { length: dimension },
      (_unused, k) => unsafeInteger(`${name}/${router}/${k}`, 2 * limit + 1) - limit,
    );
    const seeds = drawSeeds(all, (length) => unsafeBytes(`${name}/${router}/seeds`, length));
    const ciphertext = encryptVector(pads(router), bits, Float64Array.from(values), seeds);
    total.addPacked(ciphertext);
    for (const [piece, seed] of seeds) pieceSums.get(piece)?.addKeystream(pads(router).streamKey(piece, seed));
    return { router, values, seeds: [...seeds.values()].map(hex), ciphertext: hex(ciphertext) };
  });

  const ciphertextSum = hex(total.toPacked());
  for (const sum of pieceSums.values()) total.subtract(sum);
  return {
    m,
    t,
    bits,
    dimension,
    suite: context.suite,
    fleet: context.fleet,
    cluster: context.cluster,
    round: context.round,
    config_hash: hex(context.configHash),
    contributions,
    ciphertext_sum: ciphertextSum,
    piece_sums: [...pieceSums].map(([piece, sum]) => ({ piece, sum: hex(sum.toPacked()) })),
    sum: [...total.toSigned()],
  };
}
