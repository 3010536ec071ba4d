/** Adds up the rounds of several cohorts (docs/design/annex.md, "Totals of cohorts"). */
import { type Bytes, type CohortRound, SecaggError, type Signed } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { coversExchange } from '@secagg/schema/internal/layout/exchange';
import { carriesTotals, findScoreLimit, isMeasureCount } from '@secagg/schema/internal/layout/fields';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { type CohortSums, type CountedRound, type Total, totalMessage } from '@secagg/schema/internal/messages/total';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { verifyAttestedUnder } from '../accountability/proofs/observed-outcome';
import { verifyFleet } from '../core/fleet/fleet-view';
import { type OpenedSums } from '../core/result/audited-round';
import { publishedResult, roundEvidence } from '../core/result/published-result';
import { bitOf } from '../core/round/decision';
import { type Identity, openDocument, sameBytes, signDocument } from '../core/wire/documents';
import { compare } from '../core/collections';

/**
 * Extracts the sums of a verified round. It omits watched pairs, so that cohorts may watch different models.
 * @throws SecaggError `policy` if the sums are implausible, or if the round uses a robust combination, which adding up
 * would defeat.
 */
export function sumsOfRound(opened: OpenedSums): CohortSums {
  return recordClosedPairs(omitWatchedSums(extractSums(opened)));
}

/** A closed pair adds no noise to a total, but the sums of several rounds do not show which of them closed it. */
function recordClosedPairs(part: CohortSums): CohortSums {
  const closed = new Uint8Array(Math.ceil(part.keys.length / 8));
  for (const k of part.keys.keys()) if (isClosed(part, part.sums, k)) closed[k >> 3] |= 1 << (k & 7);
  return closed.some(Boolean) ? { ...part, rounds: part.rounds.map((round) => ({ ...round, closed })) } : part;
}

function omitWatchedSums({ keys, fields, rounds, sums }: CohortSums): CohortSums {
  const isKept = keys.map((key) => !isWatchKey(key));
  return {
    keys: keys.filter((_, k) => isKept[k]),
    fields,
    rounds,
    sums: sums.filter((_, i) => isKept[Math.floor(i / fields.length)]),
  };
}

function extractSums(opened: OpenedSums): CohortSums {
  const { view, config } = opened.round;
  const { cluster, round, layout, privacy } = config;
  if (layout.vector) throw new SecaggError('policy', 'the sums of vector rounds cannot be added to a total', { round });
  const evidence = roundEvidence(opened, publishedResult(opened));
  if (!evidence)
    throw new SecaggError('policy', 'the sums are implausible: no honest fleet could have produced them', { round });
  const { source, participants } = evidence;
  if (source.kind !== 'sums')
    throw new SecaggError('policy', 'the round uses a robust combination, so it has no sum to add', { round });
  return {
    keys: layout.keys,
    fields: layout.fields,
    rounds: [
      {
        // Use the fleet name that the authority signed, not the one that the coordinator announced.
        fleet: view.fleet,
        cluster,
        round,
        decision_hash: opened.decision.hash,
        participants,
        noise_variance_numerator: privacy.noise_variance_numerator,
        noise_variance_denominator: privacy.noise_variance_denominator,
      },
    ],
    // Adding 0 converts negative zero, which cannot be encoded as an integer, to zero.
    sums: Array.from(source.sums, (value) => value + 0),
  };
}

/** Verifies a cohort's round using only the public key of that cohort's authority. */
export function verifyCohortRound(authorityKey: Uint8Array, round: CohortRound): CohortSums {
  checkBytes('authorityKey', authorityKey);
  return sumsOfRound(openCohortRound(authorityKey, round));
}

const openCohortRound = (authorityKey: Uint8Array, { policy, roster, outcome }: CohortRound): OpenedSums =>
  verifyAttestedUnder(verifyFleet(authorityKey, { policy, roster }), outcome);

/**
 * Encodes the catalogue: the model–task pairs, and the fields with their units, bounds and centres. Sums can be added
 * only if their catalogues are equal.
 */
export const catalogueOf = ({ keys, fields }: CohortSums): Uint8Array => encodeCanonical({ keys, fields });

type Part = Pick<CohortSums, 'fields' | 'rounds'>;

const listFleets = (parts: readonly Part[]): string =>
  [...new Set(parts.flatMap(({ rounds }) => rounds.map(({ fleet }) => fleet)))].join(', ');

function findQuotaConflict(parts: readonly Part[]): string | undefined {
  const [withQuotas, withoutQuotas] = [true, false].map((hasQuotas) =>
    listFleets(parts.filter(({ fields }) => coversExchange(fields) === hasQuotas)),
  );
  if (!withQuotas || !withoutQuotas) return undefined;
  return (
    `rounds with quotas (${withQuotas}) and rounds without them (${withoutQuotas}) cannot share a total; give every ` +
    'cohort the same --quotas with secagg fleet policy'
  );
}

function findScoreLimitConflict(parts: readonly Part[]): string | undefined {
  const limits = [...new Set(parts.map(({ fields }) => findScoreLimit(fields)))];
  if (limits.length < 2) return undefined;
  const groups = limits.map(
    (limit) => `${limit ?? 'none'} in ${listFleets(parts.filter(({ fields }) => findScoreLimit(fields) === limit))}`,
  );
  return (
    `rounds with different limits on scores (${groups.join('; ')}) cannot share a total; give every cohort the same ` +
    '--max-scores-per-pair with secagg fleet policy'
  );
}

function findCountsConflict(parts: readonly Part[]): string | undefined {
  const hasCounts = ({ fields }: Part): boolean => fields.some((field) => field.as_presence ?? isMeasureCount(field));
  const [withCounts, withoutCounts] = [true, false].map((has) =>
    listFleets(parts.filter((part) => hasCounts(part) === has)),
  );
  if (!withCounts || !withoutCounts) return undefined;
  return (
    `rounds with a minimum per measure or counts of clipped values (${withCounts}) and rounds without them ` +
    `(${withoutCounts}) cannot share a total; run secagg fleet upgrade with the same --owners for every cohort`
  );
}

function findCarryConflict(parts: readonly Part[]): string | undefined {
  const [carrying, others] = [true, false].map((carries) =>
    listFleets(parts.filter(({ fields }) => carriesTotals(fields) === carries)),
  );
  if (!carrying || !others) return undefined;
  return (
    `rounds that carry totals (${carrying}) and rounds that do not (${others}) cannot share a total; give every ` +
    'cohort the same --carry with secagg fleet policy'
  );
}

/** Explains why the sums cannot be added if a term of their policies changes the fields. */
export const findTermsConflict = (parts: readonly Part[]): string | undefined =>
  findQuotaConflict(parts) ?? findScoreLimitConflict(parts) ?? findCountsConflict(parts) ?? findCarryConflict(parts);

/**
 * Adds the sums of different rounds. Each round's noise remains in the total, so the variances add as well.
 * @throws SecaggError `wrong_config` if the catalogues differ, `duplicate` if a round appears twice, or `too_large` if
 * any subset of the parts could exceed the safe integer range.
 */
export function addUp(parts: readonly CohortSums[]): CohortSums {
  const [first] = parts;
  const catalogue = catalogueOf(first);
  if (!parts.every((part) => sameBytes(catalogueOf(part), catalogue)))
    throw new SecaggError('wrong_config', findTermsConflict(parts) ?? 'the rounds have different catalogues');
  if (parts.reduce((sum, part) => sum + largestOf(part), 0) > Number.MAX_SAFE_INTEGER)
    throw new SecaggError('too_large', 'the sums are too large to be added exactly');
  const rounds = parts.flatMap((part) => part.rounds).sort(byName);
  const twice = rounds.find((round, i) => i > 0 && byName(rounds[i - 1], round) === 0);
  if (twice)
    throw new SecaggError('duplicate', `round ${twice.round} of ${twice.fleet} appears twice`, { round: twice.round });
  const sums = first.sums.map((_, i) => parts.reduce((sum, part) => sum + part.sums[i], 0));
  return { keys: first.keys, fields: first.fields, rounds, sums };
}

/**
 * Returns the largest absolute value in the sums. If these values add up to a safe integer over all parts, then any
 * subset of the parts can be added exactly.
 */
export const largestOf = ({ sums }: CohortSums): number =>
  sums.reduce((max, value) => Math.max(max, Math.abs(value)), 0);

const byName = (a: CountedRound, b: CountedRound): number =>
  compare(a.fleet, b.fleet) || compare(a.cluster, b.cluster) || a.round - b.round;

/** Returns the variance of the noise on each coordinate of a pair that no round closed, in squared units. */
export const noiseOf = ({ rounds }: Pick<CohortSums, 'rounds'>): number =>
  rounds.reduce(
    (sum, { participants, noise_variance_numerator: numerator, noise_variance_denominator: denominator }) =>
      sum + (participants * numerator) / denominator,
    0,
  );

/** Returns the variance of the noise on the coordinates of each key, or undefined if no round closed any. */
export function listNoiseByKey({ keys, rounds }: Pick<CohortSums, 'keys' | 'rounds'>): number[] | undefined {
  if (!rounds.some(({ closed }) => closed)) return undefined;
  const common = noiseOf({ rounds: rounds.filter(({ closed }) => !closed) });
  const variances = keys.map(() => common);
  for (const round of rounds) {
    if (!round.closed) continue;
    const variance = noiseOf({ rounds: [round] });
    for (let k = 0; k < keys.length; k++) if (!bitOf(round.closed, k)) variances[k] += variance;
  }
  return variances;
}

// Signing and verification of cohort totals.

/** Signs a total. The parent's id takes the place of the fleet name in the signature. */
export const signTotal = ({ id, secretKey }: Identity, closedMs: number, sums: CohortSums): Signed =>
  signDocument(totalMessage, id, { v: 1, parent: id, closed_ms: closedMs, ...sums }, secretKey);

/**
 * Verifies the parent's signature on a total and decodes it.
 * @throws SecaggError `bad_signature` or a decoding error.
 */
export function openTotal(parentKey: Bytes, signed: Signed): Total {
  checkBytes('parentKey', parentKey);
  const { parent } = totalMessage.decode(signed.body);
  return openDocument(totalMessage, parent, signed, parentKey, parent);
}

/**
 * Recomputes a total from the proofs of its rounds, so that the parent does not have to be trusted.
 *
 * @param proofs One proof for each round of the total, in the same order.
 * @param authorityOf Returns the authority's public key for a fleet.
 * @throws SecaggError `bad_proof` if the rounds do not add up to the total, or any error from {@link
 * verifyCohortRound}.
 */
export function checkTotal(
  { parent, closed_ms, keys, fields, rounds, sums }: Total,
  proofs: readonly CohortRound[],
  authorityOf: (fleet: string) => Bytes,
): void {
  // Parents before version 0.5 include watched pairs.
  const extract = keys.some(isWatchKey) ? extractSums : sumsOfRound;
  const added = (): CohortSums =>
    addUp(proofs.map((proof, i) => extract(openCohortRound(authorityOf(rounds[i].fleet), proof))));
  const stated = encodeCanonical({ keys, fields, rounds, sums });
  if (proofs.length !== rounds.length || !sameBytes(encodeCanonical(added()), stated))
    throw new SecaggError('bad_proof', `total ${closed_ms} from ${parent} does not equal the sum of its rounds`);
}
