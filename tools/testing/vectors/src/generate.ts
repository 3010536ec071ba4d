import { createHash } from 'node:crypto';
import { assignPieces, boxPlaintext, commitmentList, domainHash, domainMessage, drawSeeds, encryptVector, type HashPart, lengthPrefixed, merkleTree, pack, padContext, type PadRound, pieces, piecesHeldBy, quorum, rlweElement, sealingSuite, tolerance, unsafeReplayRandom, usableThreshold, vectorCipher, WordSum } from '@secagg/crypto';
import { type MemberIndex, SecaggError, type SubsetMask } from '@secagg/schema';
import { generateLayoutVectors } from './layouts';
import { verifiedInputVectors } from './verified-inputs';

/**
 * UNSAFE, for test vectors only: generates publicly reproducible bytes.
 *
 * The result is SHA-256("secagg test vectors/" || name || "/0") || SHA-256(.. "/1") || .., truncated to `length`.
 */
function unsafeBytes(name: string, length: number): Uint8Array {
  const blocks = Array.from({ length: Math.ceil(length / 32) }, (_, i) => createHash('sha256').update(`secagg test vectors/${name}/${i}`).digest());
  return new Uint8Array(Buffer.concat(blocks).subarray(0, length));
}

/** Derives an integer in [0, bound) from `unsafeBytes`, for bound <= 2^48. The small modulo bias is irrelevant here. */
function unsafeInteger(name: string, bound: number): number {
  return Buffer.from(unsafeBytes(name, 6)).readUIntBE(0, 6) % bound;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** Generates the contents of all vector files, keyed by file name. The output is identical on every run and machine. */
export function generate(): Map<string, string> {
  return new Map(
    Object.entries({
      'hashing.json': hashingVectors(),
      'merkle.json': merkleVectors(),
      'layouts.json': generateLayoutVectors(),
      'packing.json': packingVectors(),
      'keystreams.json': keystreamVectors(),
      'committees.json': committeeVectors(),
      'commitments.json': commitmentVectors(),
      'encryption.json': encryptionVectors(),
      'lattice.json': latticeVectors(),
      'messages.json': messageHashVectors(),
      'sealing.json': sealingVectors(),
      'verified-inputs.json': verifiedInputVectors(),
    }).map(([name, content]) => [name, `${format(content)}\n`]),
  );
}

const LINE = 140;

/** Formats JSON with number arrays and short values on one line, so that a diff shows which case changed. */
function format(value: unknown, indent = ''): string {
  const flat = JSON.stringify(value);
  if (typeof value !== 'object' || value === null || indent.length + flat.length <= LINE) return flat;
  if (Array.isArray(value) && value.every((item) => typeof item === 'number')) return flat;
  const inner = `${indent}  `;
  if (Array.isArray(value)) return `[\n${value.map((item) => inner + format(item, inner)).join(',\n')}\n${indent}]`;
  const entries = Object.entries(value).map(([key, item]) => `${inner}${JSON.stringify(key)}: ${format(item, inner)}`);
  return `{\n${entries.join(',\n')}\n${indent}}`;
}

const describe = (part: HashPart) => (typeof part === 'string' ? { text: part } : typeof part === 'number' ? { number: part } : { hex: hex(part) });

function hashingVectors() {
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
      'domainHash(label, parts) = SHA-256 of message; message = lp("secagg/1/" || label) || lp(part) || ..; lp(x) = length of x as 4 bytes ' +
      'big-endian, then x; text as UTF-8, numbers as 8 bytes big-endian',
    cases: inputs.map(([label, parts]) => ({
      label,
      parts: parts.map(describe),
      message: hex(domainMessage(label, ...parts)),
      digest: hex(domainHash(label, ...parts)),
    })),
  };
}

function merkleVectors() {
  const leaves = Array.from({ length: 11 }, (_, i) => unsafeBytes(`merkle/${i}`, 7 * i));
  return {
    about: 'RFC 6962 section 2.1 over the first `size` leaves, with the audit path of every leaf',
    leaves: leaves.map(hex),
    trees: Array.from({ length: leaves.length + 1 }, (_, size) => {
      const tree = merkleTree(leaves.slice(0, size));
      return { size, root: hex(tree.root), paths: Array.from({ length: size }, (_unused, index) => tree.proof(index).map(hex)) };
    }),
  };
}

/**
 * Vectors for the hashes by which messages refer to each other. Bodies are opaque here, because their encoding has its
 * own vectors.
 */
function messageHashVectors() {
  const body = (name: string, length = 90) => unsafeBytes(`messages/${name}`, length);
  const hashes: [name: string, label: string, parts: HashPart[]][] = [
    ['config_hash', 'round-config', [body('announcement')]],
    ['epoch_hash', 'epoch', [body('epoch')]],
    ['header_hash', 'contribution-header', [body('header')]],
    ['decision_hash', 'decision', [body('decision')]],
    ['reports_hash', 'reports', [body('report/0'), body('report/0/signature', 64), body('report/1'), body('report/1/signature', 64)]],
    ['ciphertext_digest', 'ciphertext-digest', [body('ciphertext', 6144)]],
    ['commitments_digest', 'commitments-digest', [body('commitments', 4 * 32)]],
    ['box_digest', 'box-digest', [body('encapsulation', 32), body('box', 96 + 16)]],
  ];
  return {
    about:
      'digest = domainHash(label, parts), see hashing.json; group = first 6 bytes of domainHash("group", epoch_hash, cluster, round, router), ' +
      'big-endian, mod groups',
    hashes: hashes.map(([name, label, parts]) => ({ name, label, parts: parts.map((part) => hex(part as Uint8Array)), digest: hex(domainHash(label, ...parts)) })),
    groups: Array.from({ length: 12 }, (_, i) => {
      const place = { epoch_hash: body('epoch', 32), cluster: '0123456789abcdef', round: 1 + (i % 3), router: `router-${i}`, groups: 1 + (i % 5) };
      const digest = domainHash('group', place.epoch_hash, place.cluster, place.round, place.router);
      return { ...place, epoch_hash: hex(place.epoch_hash), group: Buffer.from(digest).readUIntBE(0, 6) % place.groups };
    }),
  };
}

/**
 * Vectors for the boxes that a router seals to committee members, including the ephemeral secret needed to reproduce
 * them.
 */
function sealingVectors() {
  const suite = sealingSuite('hpke-x25519-sha256-aes256gcm');
  const all = pieces(4, 2);
  const fleet = 'fleet-1';
  const router = 'router-1';
  const epochHash = unsafeBytes('sealing/epoch', 32);
  const configHash = unsafeBytes('sealing/config', 32);
  const seeds = drawSeeds(all, (length) => unsafeBytes('sealing/seeds', length));
  return {
    about:
      'HPKE (RFC 9180) base mode, single shot: DHKEM(X25519, HKDF-SHA256) 0x0020, HKDF-SHA256 0x0001, AES-256-GCM 0x0002; ' +
      'info = lp("secagg/1/sealed-seeds") || lp(fleet); aad = lp("secagg/1/box") || lp(epoch_hash) || lp(config_hash) || lp(router) || lp(member, 8 bytes); ' +
      'the ephemeral secret key is the raw scalar, clamped by X25519',
    fleet, router, epoch_hash: hex(epochHash), config_hash: hex(configHash),
    cases: [0, 1, 2, 3].map((member) => {
      const secretKey = unsafeBytes(`sealing/member/${member}`, 32);
      const ephemeral = unsafeBytes(`sealing/ephemeral/${member}`, 32);
      const { publicKey } = suite.opener(secretKey);
      const info = domainMessage('sealed-seeds', fleet);
      const aad = domainMessage('box', epochHash, configHash, router, member);
      const plaintext = boxPlaintext(all, member as MemberIndex, seeds);
      const sealed = suite.seal(suite.recipient(publicKey), info, aad, plaintext, unsafeReplayRandom(ephemeral));
      return {
        suite: suite.id, member, secret_key: hex(secretKey), public_key: hex(publicKey), ephemeral_secret_key: hex(ephemeral),
        info: hex(info), aad: hex(aad), plaintext: hex(plaintext), encapsulation: hex(sealed.encapsulation), ciphertext: hex(sealed.ciphertext),
      };
    }),
  };
}

/** Vectors for small end-to-end rounds: the routers' ciphertexts, the answers for each piece, and the published sum. */
function encryptionVectors() {
  const shapes = [
    { m: 4, t: 2, bits: 20, dimension: 5, routers: 3 },
    { m: 3, t: 1, bits: 48, dimension: 4, routers: 2 },
    { m: 5, t: 3, bits: 42, dimension: 9, routers: 4 },
  ];
  return {
    about:
      'y = x + sum over S of the keystream of S, mod 2^bits, packed; piece_sums: per piece, the sum of the keystreams of all routers, packed; ' +
      'sum = sum of ciphertexts - sum of piece_sums, as signed integers',
    cases: shapes.map(encryptionCase),
  };
}

function encryptionCase({ m, t, bits, dimension, routers }: { m: number; t: number; bits: number; dimension: number; routers: number }) {
  const name = `encryption/${m}-${t}`;
  const context = { suite: 'pad', fleet: 'fleet-1', cluster: 'c0ffee00c0ffee00', round: 7, configHash: unsafeBytes(`${name}/config`, 32) };
  const pads = padContext(context);
  const all = pieces(m, t);
  const limit = Math.floor(2 ** (bits - 1) / routers) - 1;
  const total = new WordSum(dimension, bits);
  const pieceSums = new Map(all.map((piece) => [piece, new WordSum(dimension, bits)]));

  const contributions = Array.from({ length: routers }, (_, i) => {
    const router = `router-${i}`;
    const values = Array.from({ length: dimension }, (_unused, k) => unsafeInteger(`${name}/${router}/${k}`, 2 * limit + 1) - limit);
    const seeds = drawSeeds(all, (length) => unsafeBytes(`${name}/${router}/seeds`, length));
    const ciphertext = encryptVector(pads(router), bits, Float64Array.from(values), seeds);
    total.addPacked(ciphertext);
    for (const [piece, seed] of seeds) pieceSums.get(piece)?.addKeystream(pads(router).streamKey(piece, seed));
    return { router, values, seeds: [...seeds.values()].map(hex), ciphertext: hex(ciphertext) };
  });

  const ciphertextSum = hex(total.toPacked());
  for (const sum of pieceSums.values()) total.subtract(sum);
  return {
    m, t, bits, dimension,
    suite: context.suite, fleet: context.fleet, cluster: context.cluster, round: context.round, config_hash: hex(context.configHash),
    contributions,
    ciphertext_sum: ciphertextSum,
    piece_sums: [...pieceSums].map(([piece, sum]) => ({ piece, sum: hex(sum.toPacked()) })),
    sum: [...total.toSigned()],
  };
}

const members = (m: number) => Array.from({ length: m }, (_, j) => j as MemberIndex);

function committeeVectors() {
  const shapes: [m: number, t: number][] = [[1, 1], [3, 1], [3, 2], [4, 2], [5, 3], [7, 3], [10, 4]];
  return {
    about:
      'pieces: the subsets of t-1 members as bit masks in increasing order; held: per member, the pieces it is not in; assignments: with the ' +
      'members of `live` (a bit mask), the member for each piece, or null when a piece has no live holder',
    cases: shapes.map(([m, t]) => {
      const all = pieces(m, t);
      const { absent, lying, colluding } = tolerance(m, t);
      const everybody = 2 ** m - 1;
      return {
        m, t, quorum: quorum(m, t), usable_threshold: usableThreshold(m, t), absent, lying, colluding, pieces: all,
        held: members(m).map((j) => piecesHeldBy(j, all)),
        assignments: [everybody, everybody & ~1, everybody & ~(2 ** absent - 1), everybody >>> 1, everybody & ~(2 ** (m - t + 1) - 1)].map((live) => ({
          live,
          members: assignment(all, live as SubsetMask),
        })),
      };
    }),
    refused: [[0, 1], [2, 2], [4, 3], [11, 5], [30, 3], [31, 1]].map(([m, t]) => ({ m, t })),
  };
}

function assignment(all: readonly SubsetMask[], live: SubsetMask): number[] | null {
  try {
    return [...assignPieces(all, live).values()];
  } catch (error) {
    if (error instanceof SecaggError && error.code === 'committee_unavailable') return null;
    throw error;
  }
}

function commitmentVectors() {
  const shapes: [m: number, t: number, routerId: string][] = [[1, 1, 'router-1'], [4, 2, 'router-1'], [5, 3, 'site.b_2']];
  return {
    about:
      'c_S = domainHash("pad/commitment", config_hash, router, S, k_S), S as a number; the list is c_S in increasing order of S; the plaintext of ' +
      'box j is k_S for all S without j in increasing order of S',
    cases: shapes.map(([m, t, routerId]) => {
      const all = pieces(m, t);
      const configHash = unsafeBytes(`commitments/config/${m}`, 32);
      const seeds = drawSeeds(all, (length) => unsafeBytes(`commitments/seeds/${m}`, length));
      return {
        m, t, config_hash: hex(configHash), router: routerId,
        seeds: all.map((piece) => ({ piece, seed: hex(seeds.get(piece) as Uint8Array) })),
        commitments: hex(commitmentList({ pieces: all, configHash, routerId }, seeds)),
        box_plaintexts: members(m).map((j) => hex(boxPlaintext(all, j, seeds))),
      };
    }),
  };
}

/** Vectors for the lattice suites: ring elements, ciphertexts, the answer for the piece, and the decrypted sum. */
function latticeVectors() {
  return {
    about:
      'elements: the first numbers of a_l modulo each prime as drawn (step 4 of Suites), and SHA-256 of all N as 4 bytes little-endian each; ' +
      'piece_sum: the sum of the keystreams of all routers for the one piece 0, packed; opened: the sum of the vectors as signed integers, or null where the sum does not decode; words: the published sum, packed',
    cases: [
      latticeCase({ suite: 'rlwe-2048', bits: 17, dimension: 7, routers: 2, spoiled: false }),
      latticeCase({ suite: 'rlwe-4096', bits: 25, dimension: 10, routers: 2, spoiled: false }),
      latticeCase({ suite: 'rlwe-2048', bits: 36, dimension: 4, routers: 1, spoiled: true }),
    ],
  };
}

interface Shape {
  readonly suite: 'rlwe-2048' | 'rlwe-4096';
  readonly bits: number;
  readonly dimension: number;
  readonly routers: number;
  readonly spoiled: boolean;
}

function latticeCase({ suite, bits, dimension, routers, spoiled }: Shape) {
  const name = `lattice/${suite}/${bits}`;
  const [configHash, epochHash] = [unsafeBytes(`${name}/config`, 32), unsafeBytes(`${name}/epoch`, 32)];
  const context = { suite, fleet: 'fleet-1', cluster: 'c0ffee00c0ffee00', round: 7, configHash };
  const cipher = vectorCipher({ suite, dimension, bits, maxContributions: 100, epochHash, configHash });
  const pads = padContext(context);
  const limit = Math.floor(2 ** (bits - 1) / routers) - 1;
  const sum = cipher.newSum();
  const keystreams = cipher.newKeystreamSum();
  const opened = new Array<number>(dimension).fill(0);

  const contributions = Array.from({ length: routers }, (_, i) => {
    const router = `router-${i}`;
    const values = Array.from({ length: dimension }, (_unused, k) =>
      k < 2 ? [limit, -limit][k] : unsafeInteger(`${name}/${router}/${k}`, 2 * limit + 1) - limit,
    );
    const seeds = drawSeeds(pieces(1, 1), (length) => unsafeBytes(`${name}/${router}/seeds`, length));
    let draws = 0;
    const random = (length: number) => unsafeBytes(`${name}/${router}/draw/${draws++}`, length);
    const ciphertext = cipher.encrypt(pads(router), Float64Array.from(values), seeds, random);
    if (spoiled) ciphertext[(cipher.keyDimension * cipher.keyBits) / 8] ^= 1;
    sum.addPacked(ciphertext);
    for (const [piece, seed] of seeds) keystreams.addKeystream(pads(router).streamKey(piece, seed));
    values.forEach((value, k) => (opened[k] += value));
    return { router, values, seeds: [...seeds.values()].map(hex), ciphertext: hex(ciphertext) };
  });
  const pieceSum = hex(keystreams.toPacked());
  return {
    suite, bits, dimension,
    fleet: context.fleet, cluster: context.cluster, round: context.round, epoch_hash: hex(epochHash), config_hash: hex(configHash),
    elements: [0, 1].map((l) => rlweElement({ suite, epochHash, configHash }, l).map((values) => ({
      first: [...values.subarray(0, 4)],
      sha256: createHash('sha256').update(new Uint8Array(values.buffer)).digest('hex'),
    }))),
    contributions,
    piece_sum: pieceSum,
    opened: spoiled ? null : opened,
    words: hex(cipher.open(sum, keystreams, routers)),
  };
}

function packingVectors() {
  const shapes: [bits: number, dimension: number][] = [
    [1, 11], [7, 9], [8, 3], [13, 5], [16, 3], [17, 8], [31, 3], [32, 2], [33, 7], [40, 5], [42, 4], [47, 5], [48, 3],
  ];
  const cases = shapes.map(([bits, dimension]) => {
    const words = Array.from({ length: dimension }, (_, i) => unsafeInteger(`packing/${bits}/${i}`, 2 ** bits));
    words[0] = 2 ** bits - 1;
    return { bits, words, packed: hex(pack(Float64Array.from(words), bits)) };
  });
  return {
    about:
      'word i occupies bits [i*b, (i+1)*b) of the string, least significant first, bit 0 of byte 0 first; ceil(d*b/8) bytes, zero bits after the ' +
      'last word. Every string under `refused` is not an encoding',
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
  { name: 'plain', suite: 'pad', fleet: 'fleet-1', cluster: '0123456789abcdef', round: 1, configHash: unsafeBytes('keystream/config/1', 32) },
  {
    name: 'long', suite: 'pad', fleet: 'flotte-é', cluster: hex(unsafeBytes('keystream/cluster', 32)), round: 2 ** 40 + 3,
    configHash: unsafeBytes('keystream/config/2', 32),
  },
  { name: 'key of another suite', suite: 'rlwe-4096', fleet: 'fleet-1', cluster: '0123456789abcdef', round: 1, configHash: unsafeBytes('keystream/config/1', 32) },
];

function keystreamVectors() {
  const streams: [router: string, piece: number, bits: number][] = [['router-1', 0, 48], ['router-1', 0b011, 42], ['router-2', 2 ** 29 + 1, 17]];
  const cases = rounds.flatMap((round) =>
    streams.map(([router, piece, bits]) => {
      const seed = unsafeBytes(`keystream/seed/${router}/${piece}`, 32);
      const key = padContext(round)(router).streamKey(piece as SubsetMask, seed);
      const sum = new WordSum(12, bits);
      sum.addKeystream(key);
      return {
        suite: round.suite, fleet: round.fleet, cluster: round.cluster, round: round.round, config_hash: hex(round.configHash),
        router, piece, seed: hex(seed), info: hex(keystreamInfo(round, router, piece)), key: hex(key), bits,
        words: [...sum.toSigned()].map((word) => (word < 0 ? word + 2 ** bits : word)),
      };
    }),
  );
  return {
    about:
      'key = HKDF-SHA256(ikm = seed, salt empty, info, 32 bytes); info = lp("secagg/1/pad/keystream") || lp(suite) || lp(fleet) || lp(cluster) || ' +
      'lp(round, 8 bytes) || lp(config_hash) || lp(router) || lp(piece, 4 bytes); words = AES-256-CTR from a zero counter block, 6 bytes each, ' +
      'little-endian, masked to `bits`',
    cases,
  };
}

function keystreamInfo(round: PadRound, router: string, piece: number): Uint8Array {
  const mask = Buffer.alloc(4);
  mask.writeUInt32BE(piece);
  const shared = domainMessage('pad/keystream', round.suite, round.fleet, round.cluster, round.round, round.configHash);
  return Buffer.concat([shared, lengthPrefixed(router, mask)]);
}
