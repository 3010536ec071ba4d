/** Recomputes vectors/verified-inputs.json and vectors/signed-pairs.json with the second implementation. */
import { createCipheriv, hkdfSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { domainHash, domainMessage } from '../crypto.mjs';
import { unpack } from '../packing.mjs';
import { deriveFields } from '../signed-layout.mjs';
import { createVerifiedCipher } from '../verified-inputs/cipher.mjs';
import { computeMinClipNorm, deriveBounds } from '../verified-inputs/parameters.mjs';
import { applyQuery, describeProof, drawChallenges } from '../verified-inputs/proof.mjs';
import { deriveRanges } from '../verified-inputs/ranges.mjs';

interface Case {
  readonly name: string;
  readonly seeds: readonly string[];
  readonly commitments_digest: string;
  readonly ciphertext: string;
  readonly part_digests: readonly string[];
  readonly share_digests: readonly string[];
  readonly binding: string;
  readonly verifies: boolean;
  readonly false_shares: readonly number[];
  readonly piece_sums: readonly string[];
  readonly opened: string;
}

const P = 281474975662081n;
const readVectors = (name: string) => JSON.parse(readFileSync(join(__dirname, '../../../../vectors', name), 'utf8'));
const counters = readVectors('verified-inputs.json');
type VectorFile = typeof counters;
const { statements, ...context } = readVectors('signed-pairs.json');
const pairs: VectorFile[] = statements.map((statement: object) => ({ ...context, ...statement }));
const buildConfig = (file: VectorFile) => ({
  layout: file.layout,
  privacy: { noise_variance_numerator: file.variance.numerator, noise_variance_denominator: file.variance.denominator },
  verified_inputs: { max_scored_per_router: file.max_scored_per_router },
});
const unhex = (text: string) => Buffer.from(text, 'hex');

/** Derives the keystream of a piece. An auditor has no seeds, so only this test needs the derivation. */
function deriveKeystream(file: VectorFile, seed: string, piece: number, length: number): bigint[] {
  const { suite, fleet, cluster, round, config_hash: configHash, router } = file;
  const mask = Buffer.of(0, 0, 0, piece);
  const info = domainMessage('pad/keystream', suite, fleet, cluster, round, unhex(configHash), router, mask);
  const key = Buffer.from(hkdfSync('sha256', unhex(seed), Buffer.alloc(0), info, 32));
  const stream = createCipheriv('aes-256-ctr', key, Buffer.alloc(16));
  const words: bigint[] = [];
  while (words.length < length) {
    const word = BigInt(stream.update(Buffer.alloc(6)).readUIntLE(0, 6));
    if (word < P) words.push(word);
  }
  return words;
}

/** Applies an affine map with its constants set to zero. */
function applyLinearPart(map: (words: bigint[]) => bigint[], words: bigint[]): bigint[] {
  const constants = map(words.map(() => 0n));
  return map(words).map((word, i) => (((word - constants[i]) % P) + P) % P);
}

it('derives the published bounds and clip norm', () => {
  const config = buildConfig(counters);
  expect(deriveBounds(config)).toEqual({ tau: BigInt(counters.tau), nu: BigInt(counters.nu) });
  expect(computeMinClipNorm(config)).toBe(BigInt(counters.clip_norm));
});

it.each(pairs)('derives the published fields and ranges for $layout.input', (file) => {
  expect(deriveFields(file.policy_layout, false)).toEqual(file.layout.fields);
  const ranges = JSON.stringify(deriveRanges(buildConfig(file)), (_, x) => (typeof x === 'bigint' ? Number(x) : x));
  expect(JSON.parse(ranges)).toEqual(file.ranges);
});

const cases = [counters, ...pairs].flatMap((file) =>
  (file.cases as Case[]).map((vector) => ({ file, vector, input: file.layout.input ?? 'counters' })),
);

describe.each(cases)('the case $vector.name with $input', ({ file, vector }) => {
  const pieces: number[] = file.pieces;
  const shape = describeProof(buildConfig(file));
  const cipher = createVerifiedCipher(buildConfig(file), { pieces });
  const header = {
    config_hash: unhex(file.config_hash),
    router: file.router,
    commitments_digest: unhex(vector.commitments_digest),
    proof: { part_digests: vector.part_digests.map(unhex), share_digests: vector.share_digests.map(unhex) },
    ciphertext: unhex(vector.ciphertext),
  };
  const words = cipher.open(header.ciphertext, 'ciphertext');
  const pieceSums = vector.piece_sums.map((sum) => cipher.openPiece(unhex(sum), 'piece sum'));
  const keystreams = pieces.map((piece, i) => deriveKeystream(file, vector.seeds[i], piece, shape.maskedWords));

  it(`${vector.verifies ? 'passes' : 'fails'} the public verification`, () => {
    const verify = () => cipher.verify(header, words, 'ciphertext');
    if (vector.verifies) expect(verify).not.toThrow();
    else expect(verify).toThrow('bad_proof: ciphertext: the proof of validity fails');
  });

  it('has exactly the listed false shares', () => {
    const query = (input: bigint[]) => applyQuery(shape, drawChallenges(header), input).flat();
    const falseShares = pieces.filter((_, i) => {
      const start = shape.maskedWords + i * shape.shareWords;
      return applyLinearPart(query, keystreams[i]).some((word, k) => word !== words[start + k]);
    });
    expect(falseShares).toEqual(vector.false_shares);
  });

  it('has the listed binding', () => {
    const { config_hash: configHash, router, commitments_digest: commitments, proof } = header;
    const seed = domainHash('proof/seed', configHash, router, commitments, ...proof.part_digests);
    expect(domainHash('proof/binding', seed, ...proof.share_digests).toString('hex')).toBe(vector.binding);
  });

  it('has piece sums that follow from the seeds', () => {
    const output = (input: bigint[]) => shape.statement.read(input).output;
    expect(keystreams.map((keystream) => applyLinearPart(output, keystream))).toEqual(pieceSums);
  });

  it('opens to the listed words', () => {
    const total = cipher.total([words], pieceSums);
    expect([...total]).toEqual([...unpack(unhex(vector.opened), total.length, file.layout.word_bits, 'opened')]);
  });
});
