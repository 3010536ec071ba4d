/** Generates the test vectors of docs/design/verified-inputs.md. */
import { createHash } from 'node:crypto';
import { padContext } from '@secagg/crypto/internal/pad/keystream';
import { pieces } from '@secagg/crypto/internal/replication/committee';
import { commitmentList, drawSeeds } from '@secagg/crypto/internal/replication/seeds';
import { offsetBounds, verifiedRequestNorm } from '@secagg/crypto/internal/stored-rounds/router-bounds';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { proofBinding } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { type FieldSpec } from '@secagg/schema';
import { createProver } from '../../../../libs/crypto/test/support/router-limit-prover';
import { hex } from './bytes';
import { type Hex } from './formats';

const expand = (label: string) => (length: number) =>
  new Uint8Array(createHash('shake128', { outputLength: length }).update(label).digest());

const fields: FieldSpec[] = [
  { name: 'samples', scale: 128, bound_units: 128, centre_units: 0 },
  { name: 'successes', scale: 256, bound_units: 256, centre_units: 128 },
  { name: 'latency', scale: 4, bound_units: 240, centre_units: 120 },
  { name: 'quality', scale: 1024, bound_units: 1024, centre_units: 512 },
  { name: 'quality_samples', scale: 256, bound_units: 256, centre_units: 0 },
];
const layout = { keys: ['m:a', 'm:b'], fields, max_requests_per_router: 100, max_participants: 8 };
const terms = { layout, maxScored: 10, variance: { numerator: 2001, denominator: 2 } };
const committee = { size: 3, pieces: pieces(3, 2) };
const round = { suite: 'pad', fleet: 'fleet-1', cluster: 'c0ffee00c0ffee00', round: 7 };
const configHash = new Uint8Array(32).fill(0x11);
const router = 'router-1';

export const CASE_NAMES = ['valid', 'invalid-proof', 'false-share'] as const;
type CaseName = (typeof CASE_NAMES)[number];
/** The members of a vector file that identify the contribution and the committee. */
export const caseContext = { ...round, config_hash: hex(configHash), router, pieces: committee.pieces };

export interface ProofCase {
  readonly name: CaseName;
  readonly vector: readonly number[];
  readonly noise: readonly number[];
  readonly seeds: readonly Hex[];
  readonly commitments_digest: Hex;
  readonly ciphertext: Hex;
  readonly part_digests: readonly Hex[];
  readonly share_digests: readonly Hex[];
  readonly binding: Hex;
  readonly verifies: boolean;
  readonly false_shares: readonly number[];
  readonly piece_sums: readonly Hex[];
  readonly opened: Hex;
}

export function proveCase(terms: InputTerms, name: CaseName, vector: Float64Array, noise: Float64Array): ProofCase {
  const bits = verifiedWordBits(terms);
  const proofs = createProver(terms, committee, bits);
  const seeds = drawSeeds(committee.pieces, expand(`${name}/seeds`));
  const commitments = commitmentList({ pieces: committee.pieces, configHash, routerId: router }, seeds);
  const commitmentsDigest = domainHash('commitments-digest', commitments);
  const context = { configHash, router, commitmentsDigest, pad: padContext({ ...round, configHash })(router) };
  const random = expand(`${name}/blinds`);
  const proven =
    name === 'valid'
      ? proofs.prove(context, { vector, noise }, seeds, random)
      : proofs.unsafeForge(context, { vector, forgery: name }, seeds, random);
  const sum = proofs.cipher.newSum();
  const masks = proofs.cipher.newKeystreamSum();
  sum.addPacked(proven.ciphertext);
  const pieceSums = [...seeds].map(([piece, seed]) => {
    const pieceSum = proofs.cipher.newKeystreamSum();
    pieceSum.addKeystreams([context.pad.streamKey(piece, seed)]);
    return pieceSum.toPacked();
  });
  for (const words of pieceSums) masks.addPacked(words);
  return {
    name,
    vector: [...vector],
    noise: [...noise],
    seeds: [...seeds.values()].map(hex),
    commitments_digest: hex(commitmentsDigest),
    ciphertext: hex(proven.ciphertext),
    part_digests: proven.proof.part_digests.map(hex),
    share_digests: proven.proof.share_digests.map(hex),
    binding: hex(proofBinding(context, proven.proof)),
    verifies: proofs.verify(context, proven),
    false_shares: proofs.findFalseShares(context, proven, seeds),
    piece_sums: pieceSums.map(hex),
    opened: hex(proofs.cipher.open(sum, masks, 1)),
  };
}

function buildCase(name: CaseName): ProofCase {
  const requests = name === 'valid' ? 7 : 700;
  const vector = Float64Array.of(128 * requests, 384, -700, 300, 512, 0, 0, 0, 0, 0);
  const noise = name === 'valid' ? Float64Array.of(12, -40, 3, 0, 55, -1, 20, -33, 7, 2) : new Float64Array(10);
  return proveCase(terms, name, vector, noise);
}

export const generateVerifiedInputVectors = () => ({
  about:
    'docs/design/verified-inputs.md, for a 2-of-3 committee. `seeds` and `piece_sums` are in the order of `pieces`. ' +
    '`verifies` is the result of the public verification, and `false_shares` lists the pieces whose verifier shares ' +
    'do not follow from their seeds. `opened` is vector + noise, packed at `word_bits`. The keystream of ' +
    '`skipping_key` has a group that is p or more at index `skipped_group`',
  ...caseContext,
  layout: { ...layout, word_bits: verifiedWordBits(terms) },
  max_scored_per_router: terms.maxScored,
  variance: terms.variance,
  tau: offsetBounds(terms).coordinate,
  nu: offsetBounds(terms).norm,
  clip_norm: verifiedRequestNorm(terms),
  skipping_key: '1d568'.padStart(64, '0'),
  skipped_group: 1603,
  cases: CASE_NAMES.map(buildCase),
});
