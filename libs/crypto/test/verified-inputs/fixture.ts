/** A small statement with every kind of field, and a router that proves it. */
import { createHash } from 'node:crypto';
import { type RandomBytes, type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { padContext } from '../../src/pad/keystream';
import { pieces } from '../../src/replication/committee';
import { drawSeeds } from '../../src/replication/seeds';
import { type InputTerms } from '../../src/verified-inputs/bounds';
import { type ContributionContext } from '../../src/verified-inputs/proof-system';
import { verifiedWordBits } from '../../src/verified-inputs/terms';

export const committee = { size: 3, pieces: pieces(3, 2) };

export function seededRandom(name: string): RandomBytes {
  let calls = 0;
  return (length) =>
    new Uint8Array(createHash('shake128', { outputLength: length }).update(`${name}/${calls++}`).digest());
}

const configHash = new Uint8Array(32).fill(1);
export const context: ContributionContext = {
  configHash,
  router: 'router-1',
  commitmentsDigest: new Uint8Array(32).fill(2),
  pad: padContext({ suite: 'pad', fleet: 'fleet', cluster: 'c0ffee00c0ffee00', round: 1, configHash })('router-1'),
};
export const seeds = drawSeeds(committee.pieces, seededRandom('seeds'));

export function createTerms({ pairs = 2, requests = 40, scored = 10, variance = 900 } = {}): InputTerms {
  const keys = Array.from({ length: pairs }, (_, i) => `m:t${String(i).padStart(4, '0')}`);
  const fields = defaultFields({ unitsPerRequest: 128, quality: true, cost: true, weights: { quality: 3, cost: 0.5 } });
  return {
    layout: { keys, fields, max_requests_per_router: requests, max_participants: 8 },
    maxScored: scored,
    variance: { numerator: variance, denominator: 1 },
  };
}

/** Sums requests to the first pairs in turn. The first `scored` requests have a score. */
export function createVector(
  terms: InputTerms,
  requests: number,
  scored: number,
  values: Partial<RewardObservation> = {},
) {
  const { keys } = terms.layout;
  const rows = Array.from({ length: requests }, (_, i): RewardObservation => {
    const row = {
      success: i % 3 > 0,
      latency_s: 7 * i,
      quality: (i % 5) / 4,
      cost_usd: i / 1e3,
      tokens: 100,
      ...values,
    };
    return { ...row, model: 'm', task: keys[i % keys.length].slice(2), quality: i < scored ? row.quality : undefined };
  });
  return accumulate(
    { ...terms.layout, max_requests_per_router: requests + 1, word_bits: verifiedWordBits(terms) },
    rows,
  ).vector;
}
