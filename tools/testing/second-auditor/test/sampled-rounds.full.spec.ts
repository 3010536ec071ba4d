/** Checks that both auditors agree on stored sampled rounds, and reject a false announcement of one. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { auditTranscript } from '@secagg/protocol';
import { auditFiles, splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { noiseOf, sumsOfRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { routerRole } from '@secagg/protocol/internal/core/router/role';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalFleet, type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { windowEpsilon } from '@secagg/protocol/internal/stored-rounds/sampled-ledger';
import { type RoundConfig } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields, QUALITY_FIELD_OPTIONS } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { random } from '@secagg/test-support/random';
import { announceSampledRound } from '../../../../libs/protocol/test/stored-rounds/announce-sampled';
import { audit } from '../audit.mjs';
import { type GroupedPlan } from '../../../../libs/protocol/test/stored-rounds/announce-groups';

const NOW = Date.UTC(2026, 0, 1);
const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
const root = mkdtempSync(join(tmpdir(), 'second-auditor-sampled-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

interface Options extends Partial<Pick<LocalFleetOptions, 'routers' | 'cluster' | 'policy'>> {
  readonly privacy?: Partial<RoundPlan['privacy']>;
  readonly samplingPpm?: number;
  readonly plan?: Partial<GroupedPlan>;
}

/** Announces a sampled round that costs exactly the policy's limit of epsilon 0.5. */
function announce({ routers = 6, cluster, policy, privacy, samplingPpm = 25_000, plan }: Options = {}) {
  const fleet = new LocalFleet({
    routers,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: NOW,
    cluster: { max_round_rho_units: toUnits(0.5), budget_rho_units: toUnits(8), unsafe_no_noise: true, ...cluster },
    policy: { protocol_versions: [1, 2], ...policy },
  });
  fleet.startEpoch(NOW);
  const rho = unitsToRho(toUnits(0.5));
  const announced = announceSampledRound(
    fleet,
    {
      keys: ['m:chat'],
      fields: defaultFields(QUALITY_FIELD_OPTIONS),
      maxRequestsPerRouter: 1000,
      minParticipantsPerGroup: 5,
      maxParticipants: 64,
      privacy: { unit: 'request', rho, assumedColluders: 2, deltaInverse: 1_000_000, ...privacy },
      sendDelayMs: 0,
      durationMs: 1000,
      ...plan,
    },
    samplingPpm,
    NOW,
  );
  return { fleet, ...announced };
}

function runRound(options: Options = {}) {
  const { fleet, key, config } = announce(options);
  const { coordinator } = fleet;
  const { verified } = roundOf(coordinator.state, key);
  for (const router of fleet.routers) router.send(coordinator, key, router.build(verified, new Float64Array(5), NOW));
  runCommittee(coordinator, fleet.members, NOW + 1000);
  const transcript = coordinator.transcript(key);
  const opened = auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound;
  const result = publishedResult(opened);
  return { fleet, key, config, opened, result, files: splitTranscript(fleet.authority.publicKey, transcript, result) };
}

function auditAgain(files: Map<string, Uint8Array>): unknown {
  const directory = mkdtempSync(join(root, 'round-'));
  for (const [name, content] of files) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return audit(directory);
}

describe('a sampled round', () => {
  const { fleet, key, config, opened, result, files } = runRound();

  it('publishes both epsilons', () => {
    expect(config).toMatchObject({ v: 2, privacy: { sampling_ppm: 25_000 } });
    expect(result.privacy).toEqual({
      unit: 'request',
      rho: expect.closeTo(0.003, 3),
      epsilon: expect.closeTo(0.32, 1),
      delta: 1e-6,
      sampling: { rate: 0.025, drawn_epsilon: expect.closeTo(3.36, 1) },
    });
  });

  it('gives priors and cohort totals the true noise', () => {
    const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = config.privacy;
    expect(roundEvidence(opened, result)?.source).toMatchObject({ noiseVariance: (6 * numerator) / denominator });
    expect(noiseOf(sumsOfRound(opened))).toBe((6 * numerator) / denominator);
  });

  it('is charged the amplified cost, which survives a snapshot', () => {
    const [router] = fleet.routers;
    const getSpent = () => ledgerBalance(router.state.ledger, { units: 0, window: 'lifetime' }, NOW).spentUnits;
    expect(getSpent() / toUnits(0.5)).toBeCloseTo(1, 6);
    router.settle(fleet.coordinator, key, NOW + 2000);
    expect(unitsToRho(getSpent())).toBe(result.privacy.rho);
    const role = routerRole(fleet.authority.publicKey);
    expect(
      unitsToRho(role.restore(decodeCanonical(encodeCanonical(role.snapshot(router.state)))).sampled?.drawnUnits ?? 0),
    ).toBeCloseTo(0.302157, 5);
  });

  it('converts a ledger with its charge only at orders up to 12', () => {
    const convert = (sampled?: (typeof fleet.routers)[0]['state']['sampled']) =>
      windowEpsilon(toUnits(0.5), 1e-6, sampled);
    expect([convert(fleet.routers[0].state.sampled), convert()]).toEqual([
      expect.closeTo(1.023, 3),
      expect.closeTo(0.5, 3),
    ]);
  });

  it("survives a snapshot of the coordinator's state", () => {
    const role = coordinatorRole(fleet.authority.publicKey);
    const restored = role.restore(
      decodeCanonical(encodeCanonical(role.snapshot(fleet.coordinator.state))),
      announce().fleet.coordinator.state,
    );
    expect(restored.pastRounds.get(fleet.cluster)).toMatchObject({ ended: 1, sampled: { ppm: 25_000 } });
  });

  it.each(['rho', 'epsilon', 'drawn_epsilon', 'rate'])('fails both audits with a false %s', (field) => {
    const text = JSON.stringify(result, (name, value: unknown) => (name === field ? Number(value) * 0.9999 : value), 2);
    const changed = new Map(files).set('signal.json', new TextEncoder().encode(`${text}\n`));
    expect(() => auditFiles(changed)).toThrow();
    expect(() => auditAgain(changed)).toThrow('signal.json');
  });
});

describe('both auditors', () => {
  it.each<[string, Options]>([
    ['the default rate', {}],
    ['the lowest rate', { samplingPpm: 10_000 }],
    ['a rate of one half', { samplingPpm: 500_000 }],
    ['a rate of one', { samplingPpm: 1_000_000 }],
    ['a smaller delta', { privacy: { deltaInverse: 1e9 } }],
    // The groups are random. With 32 routers, the probability that one is too small is below 10^-6.
    ['two groups', { routers: 32, cluster: { max_groups: 2 }, plan: { groups: 2, minParticipantsPerGroup: 3 } }],
  ])('accept a sampled round with %s', (_, options) => {
    const { files } = runRound(options);
    expect(auditFiles(files).audited.kind).toBe('opened');
    expect(auditAgain(files)).toMatch(/^round 1, \d+ routers/);
  });
});

describe('an announcement by a malicious coordinator', () => {
  const { fleet, config, opened, files } = runRound();
  const { sampling_ppm: _, ...ordinary } = config.privacy;
  const change = (privacy: Partial<RoundConfig['privacy']>) => ({ privacy: { ...config.privacy, ...privacy } });
  const halved = Math.floor(config.privacy.noise_variance_numerator / 2);
  const floor = { details: { check: 'policy.noise_floor' } };
  const sampling = { details: { check: 'policy.sampling' } };

  it.each<[string, Partial<RoundConfig>, object, string]>([
    ['less noise', change({ noise_variance_numerator: halved }), floor, 'too little noise'],
    ['the same noise at a higher rate', change({ sampling_ppm: 26_000 }), floor, 'too little noise'],
    ['the same noise in an ordinary round', { v: 1, privacy: ordinary }, floor, 'too little noise'],
    ['a larger delta', change({ delta_inverse: 10_000 }), sampling, 'delta_inverse'],
    ['the unit router', change({ unit: 'router' }), sampling, 'unit request'],
    ['no noise', change({ noise_variance_numerator: 0 }), sampling, 'requires noise'],
    ['verified inputs', { verified_inputs: { max_scored_per_router: 10 } }, { code: 'policy' }, 'verify inputs'],
    ['a rate in version 1', { v: 1 }, { code: 'invalid' }, 'announcement.v'],
    ['version 2 without a rate', { privacy: ordinary }, { code: 'invalid' }, 'announcement.v'],
    ['a rate below 1%', change({ sampling_ppm: 9999 }), { code: 'invalid' }, 'sampling_ppm'],
  ])('is rejected by every party for %s', (_name, changes, rejection, detail) => {
    // Skip the encoder's validation, as a malicious coordinator would.
    const unchecked = { ...roundConfigMessage, encode: encodeCanonical } as typeof roundConfigMessage;
    const { secretKey } = fleet.coordinator.context.identity;
    const signed = signDocument(unchecked, config.fleet, { ...config, ...changes }, secretKey);
    expect(() => verifyAnnouncement(fleet.view, opened.round.epoch, signed)).toThrow(
      expect.objectContaining(
        'details' in rejection ? { details: expect.objectContaining(rejection.details) } : rejection,
      ),
    );
    expect(() => auditAgain(new Map(files).set('announcement.cbor', signedMessage.encode(signed)))).toThrow(detail);
  });

  it('is rejected if the policy does not list version 2', () => {
    expect(() => announce({ policy: { protocol_versions: [1] } })).toThrow('protocol version 2 is not allowed');
  });

  it('is rejected if the budget needs orders above 12', () => {
    expect(() => announce({ cluster: { budget_rho_units: toUnits(2) } })).toThrow('budget of the window is too small');
  });
});

it.each([10_000, 25_000, 1_000_000])('makes a router decline a round that is sampled at %i ppm', (samplingPpm) => {
  const { fleet, key } = announce({ samplingPpm });
  expect(() => fleet.routers[0].check(fleet.coordinator.open(key), NOW)).toThrow(
    expect.objectContaining({ code: 'policy', details: expect.objectContaining({ check: 'limits.sampling' }) }),
  );
});
