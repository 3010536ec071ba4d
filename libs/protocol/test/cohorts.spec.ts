/** A parent adds up the sums of its cohorts. Neither a cohort nor the parent can tamper with the total undetected. */
import { generateIdentityKey } from '@secagg/crypto';
import { type CohortRound, createClusterHash, type PartyId } from '@secagg/schema';
import { type CohortSums, totalMessage } from '@secagg/schema/internal/messages/total';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import {
  addUp,
  catalogueOf,
  checkTotal,
  listNoiseByKey,
  noiseOf,
  openTotal,
  signTotal,
  verifyCohortRound,
} from '../src/cohorts/cohort-sums';
import { LocalFleet } from '../src/local/local-fleet';
import { MinimumRound } from './support/minimum-round';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

const makeFleet = (name: string) => quietFleet(3, 2, 4, { name, clusterHash: createClusterHash(name, 'a-salt') });

function buildProof({ fleet, key }: Scenario): CohortRound {
  for (const member of fleet.members.slice(0, 2)) member.attest(fleet.coordinator, key);
  const { policy, roster } = fleet.view.documents;
  return { v: 1, policy, roster, outcome: attestedOutcomeMessage.decode(fleet.coordinator.outcome(key, true)) };
}

/**
 * Runs a round in which each router sends successful requests for the first model–task pair, one more than the previous
 * router.
 */
function runRound(fleet: LocalFleet, changes: ConstructorParameters<typeof Scenario>[1] = {}, least = 1): Scenario {
  const scenario = new Scenario(fleet, changes);
  const { coordinator, routers } = fleet;
  const { key, dimension, config } = scenario;
  routers.forEach((router, i) => {
    const vector = new Float64Array(dimension);
    config.layout.fields.slice(0, 2).forEach((field, f) => {
      vector[f] = (least + i) * (field.bound_units - field.centre_units);
    });
    router.send(coordinator, key, router.contribution(coordinator, key, vector, now));
  });
  return scenario.finish();
}

const east = makeFleet('east');
const west = makeFleet('west');
const scenarios = [runRound(east), runRound(west, {}, 100)];
const proofs = scenarios.map(buildProof);
const getAuthorityKey = (fleet: string) => (fleet === 'east' ? east : west).authority.publicKey;
const parts = proofs.map((proof, i) => verifyCohortRound([east, west][i].authority.publicKey, proof));
const parent = { id: 'parent' as PartyId, ...generateIdentityKey(random) };

it('adds the sums of all cohorts and lists the included rounds', () => {
  const total = addUp([...parts].reverse());
  const opened = scenarios.map((scenario) => scenario.audit().sums[0].values);
  expect(total.sums).toEqual(Array.from(opened[0], (value, i) => value + opened[1][i]));
  expect(total.sums.some((value) => value !== 0)).toBe(true);
  expect(total.rounds.map(({ fleet, round, participants }) => [fleet, round, participants])).toEqual([
    ['east', 1, 4],
    ['west', 1, 4],
  ]);
  const signed = signTotal(parent, now, total);
  const read = openTotal(parent.publicKey, signed);
  expect(read).toEqual({ v: 1, parent: 'parent', closed_ms: now, ...total });
  expect(() => checkTotal(read, proofs, getAuthorityKey)).not.toThrow();
});

it('adds the noise variances', () => {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 3, threshold: 2 }, random, nowMs: now });
  const noisy = runRound(fleet, {
    minParticipantsPerGroup: 3,
    privacy: { unit: 'request', rho: 0.1, assumedColluders: 1, deltaInverse: 1_000_000 },
  });
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = noisy.config.privacy;
  const part = verifyCohortRound(fleet.authority.publicKey, buildProof(noisy));
  expect(noiseOf(part)).toBeCloseTo((4 * numerator) / denominator);
  expect(noiseOf({ rounds: [...part.rounds, ...part.rounds, ...parts[0].rounds] })).toBeCloseTo(2 * noiseOf(part));
});

it('adds no noise for the rounds in which a pair was closed', () => {
  const all = new MinimumRound().contribute().finish();
  const fewer = new MinimumRound(all.fleet, now + 100_000);
  const rounds = [all, fewer.contribute(all.fleet.routers.slice(0, 4)).finish()].map(buildProof);
  const { publicKey } = all.fleet.authority;
  const [first, second] = rounds.map((proof) => verifyCohortRound(publicKey, proof));
  const total = openTotal(parent.publicKey, signTotal(parent, now, addUp([first, second])));
  expect(total.keys.map((key) => key.split(':')[0])).toEqual(['all', 'lone', 'three', 'tokens', 'two']);
  expect(listNoiseByKey(total)).toEqual([noiseOf(total), 0, noiseOf(first), 0, 0]);
  expect(() => checkTotal(total, rounds, () => publicKey)).not.toThrow();
  const hidden = total.rounds.map((round) => ({ ...round, closed: Uint8Array.of(31) }));
  expect(catchCode(() => checkTotal({ ...total, rounds: hidden }, rounds, () => publicKey))).toBe('bad_proof');
  const short = total.rounds.map((round) => ({ ...round, closed: new Uint8Array() }));
  expect(() => openTotal(parent.publicKey, signTotal(parent, now, { ...total, rounds: short }))).toThrow('one bit');
});

describe('when a cohort misbehaves', () => {
  const [proof] = proofs;
  const rejectionCode = (changes: Partial<CohortRound>, key = east.authority.publicKey) =>
    catchCode(() => verifyCohortRound(key, { ...proof, ...changes }));

  it('rejects documents from another authority', () => {
    expect(rejectionCode({})).toBeUndefined();
    expect(rejectionCode({}, west.authority.publicKey)).toBe('bad_signature');
    expect(rejectionCode({ policy: proofs[1].policy, roster: proofs[1].roster })).toBe('bad_signature');
  });

  it('rejects sums that t members did not sign', () => {
    const { outcome } = proof;
    const sums = outcome.sums.map(({ group, words }) => ({ group, words: words.map((byte, i) => byte ^ +(i === 0)) }));
    expect(rejectionCode({ outcome: { ...outcome, sums } })).toBe('wrong_answer');
    expect(rejectionCode({ outcome: { ...outcome, outcomes: outcome.outcomes.slice(1) } })).toBe('wrong_answer');
  });

  it('rejects implausible sums and robustly combined rounds', () => {
    const liars = runRound(east, { maxRequestsPerRouter: 1 });
    expect(catchCode(() => verifyCohortRound(east.authority.publicKey, buildProof(liars)))).toBe('policy');
    // With 14 routers, only 1 round in 1,594,323 aborts because all of them are in the same group.
    const many = quietFleet(3, 2, 14, { name: 'many' });
    const terms = { groups: 3, combination: 'median', minParticipantsPerGroup: 1 } as const;
    const robust = runRound(many, terms);
    expect(catchCode(() => verifyCohortRound(many.authority.publicKey, buildProof(robust)))).toBe('policy');
  });

  it('rejects a duplicate round', () => {
    expect(catchCode(() => addUp([parts[0], parts[1], parts[0]]))).toBe('duplicate');
  });

  it('rejects a different catalogue or different units', () => {
    const fields = parts[1].fields.map((field, i) => (i === 2 ? { ...field, scale: field.scale - 1 } : field));
    for (const other of [{ keys: ['m:a', 'm:c'] }, { fields }]) {
      expect(catalogueOf({ ...parts[1], ...other })).not.toEqual(catalogueOf(parts[0]));
      expect(catchCode(() => addUp([parts[0], { ...parts[1], ...other }]))).toBe('wrong_config');
    }
  });

  it('rejects sums that could overflow in any subset of cohorts', () => {
    const large = (value: number): CohortSums => ({ ...parts[0], sums: parts[0].sums.map(() => value) });
    const max = Number.MAX_SAFE_INTEGER;
    const other = { ...large(-1), rounds: parts[1].rounds };
    expect(addUp([large(max - 1), other]).sums[0]).toBe(max - 2);
    expect(catchCode(() => addUp([large(max), other]))).toBe('too_large');
  });
});

describe('when a total is tampered with', () => {
  const total = openTotal(parent.publicKey, signTotal(parent, now, addUp(parts)));
  const check = (changes: Partial<typeof total>, rounds = proofs) =>
    catchCode(() => checkTotal({ ...total, ...changes }, rounds, getAuthorityKey));

  it('detects an altered sum, an omitted round or an inflated participant count', () => {
    expect(check({ sums: total.sums.map((value, i) => value + +(i === 0)) })).toBe('bad_proof');
    expect(check({ sums: parts[0].sums })).toBe('bad_proof');
    expect(check({ rounds: total.rounds.map((round) => ({ ...round, participants: 1000 })) })).toBe('bad_proof');
    expect(check({}, proofs.slice(0, 1))).toBe('bad_proof');
  });

  it('rejects a total that the parent did not sign', () => {
    const signed = signTotal(parent, now, addUp(parts));
    expect(catchCode(() => openTotal(east.authority.publicKey, signed))).toBe('bad_signature');
    const body = totalMessage.encode({ ...total, closed_ms: now + 1 });
    expect(catchCode(() => openTotal(parent.publicKey, { ...signed, body }))).toBe('bad_signature');
  });
});

describe('when a cohort watches models', () => {
  const fleet = makeFleet('north');
  const keys = [...buildWatchKeys(['a', 'b']), ...parts[0].keys].sort();
  const scenario = runRound(fleet, { keys });
  const proof = buildProof(scenario);
  const part = verifyCohortRound(fleet.authority.publicKey, proof);

  it('adds its sums to those of other cohorts without the pairs', () => {
    expect(addUp([parts[0], part])).toMatchObject({ keys: parts[0].keys, sums: parts[0].sums });
  });

  it('verifies the total of an earlier parent, which includes the pairs', () => {
    const sums = Array.from(scenario.audit().sums[0].values);
    const total = openTotal(parent.publicKey, signTotal(parent, now, { ...part, keys, sums }));
    expect(() => checkTotal(total, [proof], () => fleet.authority.publicKey)).not.toThrow();
  });
});
