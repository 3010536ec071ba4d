/** Checks that both implementations accept and reject the same policies. */
import { randomBytes } from 'node:crypto';
import { clusterTerms, createAuthority, policyTerms, signPolicy } from '@secagg/protocol/internal/core/fleet/authority';
import { createClusterHash, type PartyId } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { parse } from '../messages.mjs';

const random = (length: number) => new Uint8Array(randomBytes(length));
const terms = policyTerms({
  version: 1,
  issued_at_ms: 0,
  clusters: [
    clusterTerms(createClusterHash('a', 'salt'), {
      min_participants_per_group: 2,
      max_round_rho_units: 1,
      budget_rho_units: 1,
    }),
  ],
  committee: { size: 1, threshold: 1, candidates: ['router-0' as PartyId] },
});
const { body } = signPolicy(createAuthority('fleet', random), terms);

const succeeds = (decode: () => unknown): boolean => {
  try {
    decode();
    return true;
  } catch {
    return false;
  }
};

it.each<[unknown, boolean]>([
  [1, true],
  [30, true],
  [0, false],
  [31, false],
])('agrees with the library on max_per_organisation = %s', (limit, isAccepted) => {
  const policy = decodeCanonical(body) as { committee: object };
  const bytes = encodeCanonical({ ...policy, committee: { ...policy.committee, max_per_organisation: limit } });
  expect(succeeds(() => policyMessage.decode(bytes))).toBe(isAccepted);
  expect(succeeds(() => parse('policy', bytes, 'policy'))).toBe(isAccepted);
});

const limits = (requests: number, scored: number) => ({
  max_requests_per_router: requests,
  max_scored_per_router: scored,
});

const withPairs = (change: object): object => ({
  layout: {
    input: 'requests',
    measures: ['success'],
    pairs: { models: ['a:1', 'b'], tasks: ['general'], max_requests: 1_000_000, proofs: true, ...change },
  },
});

const withScores = (change: object, layout: object = {}): object => ({
  layout: {
    input: 'requests',
    measures: ['success', 'quality'],
    pairs: { models: ['a'], tasks: ['general'], max_requests: 800, proofs: true, quota: 800, ...change },
    ...layout,
  },
});

it.each<[string, object, boolean]>([
  ['without budget_protects', {}, true],
  ['with budget_protects = window', { budget_protects: 'window', privacy_units: ['router', 'request'] }, true],
  ['with budget_protects = event', { budget_protects: 'event' }, true],
  ['with event and the unit router', { budget_protects: 'event', privacy_units: ['router'] }, false],
  ['with event and both units', { budget_protects: 'event', privacy_units: ['request', 'router'] }, false],
  ['with an unknown budget_protects', { budget_protects: 'user' }, false],
  ['with budget_protects = null', { budget_protects: null }, false],
  ['with signed pairs', withPairs({}), true],
  ['with unsorted models', withPairs({ models: ['b', 'a'] }), false],
  ['with the longest pair', withPairs({ models: ['m'.repeat(192)] }), true],
  ['with too long a pair', withPairs({ models: ['m'.repeat(193)] }), false],
  ['without the task general', withPairs({ tasks: ['chat'] }), false],
  ['with a colon in a task', withPairs({ tasks: ['a:b', 'general'] }), false],
  ['with a reserved task', withPairs({ tasks: ['general', 'secagg.judge'] }), false],
  ['with too many requests per pair', withPairs({ max_requests: 1_000_001 }), false],
  ['with the lowest quota', withPairs({ max_requests: 1, quota: 800 }), true],
  ['with too low a quota', withPairs({ max_requests: 1, quota: 799 }), false],
  ['with a quota at the limit per pair', withPairs({ max_requests: 2500, quota: 2500 }), true],
  ['with a quota below the limit per pair', withPairs({ max_requests: 2500, quota: 2499 }), false],
  ['with the highest quota for two pairs', withPairs({ max_requests: 1, quota: 640_000 }), true],
  ['with too high a quota for two pairs', withPairs({ max_requests: 1, quota: 640_001 }), false],
  ['with a boolean quota', withPairs({ max_requests: 1, quota: true }), false],
  ['with the lowest limit on scores', withScores({ max_scores: 1 }), true],
  ['with a limit of no scores', withScores({ max_scores: 0 }), false],
  ['with the highest limit on scores', withScores({ max_scores: 799 }), true],
  ['with a limit on scores that cannot bind', withScores({ max_scores: 800 }), false],
  ['with a limit on scores but no quota', withPairs({ max_requests: 800, max_scores: 1 }), false],
  ['with a limit on scores but no quality', withScores({ max_scores: 1 }, { measures: ['success'] }), false],
  ['with a limit on the scores of signals', withScores({ max_scores: 1 }, { input: 'signals' }), false],
  ['with verified inputs', { verified_inputs: limits(1, 0) }, true],
  ['with the largest input limits', { verified_inputs: limits(2 ** 30, 2 ** 30) }, true],
  ['with verified inputs and no requests', { verified_inputs: limits(0, 0) }, false],
  ['with too many scored requests', { verified_inputs: limits(1, 2 ** 30 + 1) }, false],
  ['with only one input limit', { verified_inputs: { max_requests_per_router: 1 } }, false],
  ['with verified inputs and the unit router', { verified_inputs: limits(1, 0), privacy_units: ['router'] }, false],
])('agrees with the library on a policy %s', (_, change, isAccepted) => {
  const policy = decodeCanonical(body) as { clusters: object[] };
  const bytes = encodeCanonical({ ...policy, clusters: [{ ...policy.clusters[0], ...change }] });
  expect(succeeds(() => policyMessage.decode(bytes))).toBe(isAccepted);
  expect(succeeds(() => parse('policy', bytes, 'policy'))).toBe(isAccepted);
});
