/** Tests the verification of stored rounds whose proofs have limits per router, and of the evidence from them. */
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { type RoundConfig } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { auditTranscript } from '../src';
import { implausibility } from '../src/accountability/plausibility';
import { computeProvenDeviation, readInputTerms } from '../src/core/verified-inputs/terms';
import { verifyEvidence } from '../src/accountability/evidence/verify-evidence';
import { type OpenedRound } from '../src/core/result/audited-round';
import { verifyAnnouncement } from '../src/core/round/verified-round';
import { buildContribution } from '../src/core/router/contribute';
import { signDocument } from '../src/core/wire/documents';
import { runCommittee } from '../src/local/local-member';
import { announceWithRouterLimits } from './stored-rounds/router-limit-rounds';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const verified_inputs = { max_requests_per_router: 100, max_scored_per_router: 10 };
const createFleet = () =>
  quietFleet(3, 2, 6, {
    cluster: { privacy_units: ['request'], verified_inputs },
    policy: { protocol_versions: [1, 2] },
  });

const fleet = createFleet();
fleet.startEpoch(now);
const fields = defaultFields({ quality: true, cost: true });
const noisy = { ...plan.privacy, rho: 0.5, assumedColluders: 1 };
const round = announceWithRouterLimits(fleet, { ...plan, fields, privacy: noisy, minParticipantsPerGroup: 4 }, now);
const { config, dimension, key } = round;
const { layout, privacy } = config;

it('announces no new round', () => {
  expect(() => new Scenario(createFleet())).toThrow('the policy requires verified inputs');
});

describe('with two forged proofs', () => {
  const { coordinator, routers, members, authority } = fleet;
  beforeAll(() => {
    const forgeries = ['invalid-proof', 'false-share'] as const;
    routers.forEach(({ identity }, i) => {
      const forgery = i < 4 ? undefined : forgeries[i - 4];
      const vector = new Float64Array(dimension).fill(forgery ? 1e6 : 0);
      catchCode(() =>
        coordinator.contribute(key, buildContribution(round, identity, vector, random, now, forgery).bytes),
      );
    });
    for (const later of [1000, 3000, 6000]) runCommittee(coordinator, members, now + later);
  });

  it('verifies the evidence against both routers', () => {
    const proven = [...coordinator.state.misbehaviour.values()].map(({ evidence }) =>
      verifyEvidence(authority.publicKey, evidence),
    );
    expect(proven.map(({ kind, party }) => `${kind} ${party}`)).toEqual([
      'invalid-input router-4',
      'invalid-input router-5',
    ]);
  });

  it('adds the truncation of the noise to delta', () => {
    const { cost } = auditTranscript(authority.publicKey, coordinator.transcript(key)) as OpenedRound;
    expect((cost.delta - 1e-6) / ((1 + Math.exp(cost.epsilon)) * 4 * 2 ** -58)).toBeCloseTo(1, 3);
  });
});

it('never finds a sum of valid contributions implausible', () => {
  const values = new Float64Array(dimension);
  values[0] = -(computeProvenDeviation(config, 9) as number);
  expect(implausibility(config, { group: 0, size: 9, values })).toBeUndefined();
  expect(implausibility({ ...config, verified_inputs: undefined }, { group: 0, size: 9, values })).toBeDefined();
});

describe('an announcement', () => {
  function verify(change: Partial<RoundConfig>): void {
    const { secretKey } = fleet.coordinator.context.identity;
    const signed = signDocument(roundConfigMessage, config.fleet, { ...config, ...change }, secretKey);
    verifyAnnouncement(fleet.view, round.epoch, signed);
  }
  /** This much noise needs wider words than the layout's schema does. */
  const loud = { ...privacy, noise_variance_numerator: 2 ** 28, noise_variance_denominator: 1 };
  const bits = verifiedWordBits(readInputTerms({ ...config, privacy: loud }) as InputTerms);

  it('is accepted at every bound', () => {
    expect(() => verify({ privacy: loud, layout: { ...layout, word_bits: bits } })).not.toThrow();
  });

  it.each<[string, Partial<RoundConfig>]>([
    ['requires verified inputs', { verified_inputs: undefined }],
    ['at most 100 requests', { layout: { ...layout, max_requests_per_router: 101, word_bits: 40 } }],
    ['at most 10 scored requests', { verified_inputs: { max_scored_per_router: 11 } }],
    ['needs a clip norm of', { privacy: { ...privacy, clip_norm: privacy.clip_norm - 1 } }],
    ['words of', { privacy: loud, layout: { ...layout, word_bits: bits - 1 } }],
    ['sampled', { v: 2, privacy: { ...privacy, sampling_ppm: 25_000 } }],
  ])('is rejected with "%s" if the coordinator weakened it', (message, change) => {
    expect(() => verify(change)).toThrow(message);
  });
});
