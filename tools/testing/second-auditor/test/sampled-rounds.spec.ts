/** Checks that both auditors agree on sampled rounds, and that no false announcement lowers a router's noise. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { ledgerBalance, unitsToRho } from '@secagg/dp-noise/internal';
import { auditTranscript } from '@secagg/protocol';
import {
  auditFiles,
  coordinatorRole,
  LocalFleet,
  type LocalFleetOptions,
  noiseOf,
  type OpenedRound,
  publishedResult,
  roundEvidence,
  type RoundPlan,
  routerRole,
  runCommittee,
  signDocument,
  splitTranscript,
  sumsOfRound,
  verifyAnnouncement,
} from '@secagg/protocol/internal';
import { type RoundConfig } from '@secagg/schema';
import {
  decodeCanonical,
  defaultFields,
  encodeCanonical,
  QUALITY_FIELD_OPTIONS,
  roundConfigMessage,
  signedMessage,
} from '@secagg/schema/internal';
import { random } from '@secagg/test-support/random';
import { audit } from '../audit.mjs';
import { announceGroups, type GroupedPlan } from '../../../../libs/protocol/test/stored-rounds/announce-groups';

const NOW = Date.UTC(2026, 0, 1);
const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
const root = mkdtempSync(join(tmpdir(), 'second-auditor-sampled-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

interface Options extends Partial<Pick<LocalFleetOptions, 'routers' | 'cluster' | 'limits' | 'policy'>> {
  readonly privacy?: Partial<RoundPlan['privacy']>;
  readonly plan?: Partial<GroupedPlan>;
}

/** Announces a sampled round that costs exactly the policy's limit of epsilon 0.5. */
function announce({ routers = 6, cluster, limits, policy, privacy, plan }: Options = {}) {
  const fleet = new LocalFleet({
    routers,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: NOW,
    cluster: { max_round_rho_units: toUnits(0.5), budget_rho_units: toUnits(8), unsafe_no_noise: true, ...cluster },
    limits: { sampling: { ppm: 25_000, delta: 1e-6 }, ...limits },
    policy: { protocol_versions: [1, 2], ...policy },
  });
  fleet.startEpoch(NOW);
  const rho = unitsToRho(toUnits(0.5));
  const announced = announceGroups(
    fleet,
    {
      keys: ['m:chat'],
      fields: defaultFields(QUALITY_FIELD_OPTIONS),
      maxRequestsPerRouter: 1000,
      minParticipantsPerGroup: 5,
      maxParticipants: 64,
      privacy: { unit: 'request', rho, assumedColluders: 2, deltaInverse: 1_000_000, samplingPpm: 25_000, ...privacy },
      sendDelayMs: 0,
      durationMs: 1000,
      ...plan,
    },
    NOW,
  );
  return { fleet, ...announced };
}

function runRound(options: Options = {}) {
  const { fleet, key, config } = announce(options);
  const { coordinator } = fleet;
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(5), NOW));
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

  it('has less than a sixth of the ordinary noise', () => {
    const ordinary = runRound({ privacy: { samplingPpm: undefined } });
    expect(ordinary.config.v).toBe(1);
    expect(Object.keys(ordinary.result.privacy)).toEqual(['unit', 'rho', 'epsilon', 'delta']);
    expect(Number(ordinary.result.signal.noise_scale) / Number(result.signal.noise_scale)).toBeCloseTo(6.745, 2);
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
    ['the lowest rate', { privacy: { samplingPpm: 10_000 }, limits: { sampling: { ppm: 10_000, delta: 1e-6 } } }],
    ['a rate of one half', { privacy: { samplingPpm: 500_000 } }],
    ['a rate of one', { privacy: { samplingPpm: 1_000_000 } }],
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

describe('a router', () => {
  it.each<[string, Options, string]>([
    ['it does not draw requests', { limits: { sampling: undefined } }, 'does not accept'],
    ['the announced rate is too low', { privacy: { samplingPpm: 24_999 } }, "below this router's rate"],
    ['its own delta is smaller', { limits: { sampling: { ppm: 25_000, delta: 1e-9 } } }, "this router's delta"],
    [
      'its own delta is smaller, and only the worst-case charge is valid at it',
      {
        cluster: { max_round_rho_units: toUnits(1.6) },
        limits: { sampling: { ppm: 25_000, delta: 1e-9 }, maxRoundRhoUnits: toUnits(1.6) },
        privacy: { rho: unitsToRho(toUnits(1.5)) },
      },
      "this router's delta",
    ],
    [
      'its own delta is smaller, and the announced rate is higher',
      { limits: { sampling: { ppm: 25_000, delta: 1e-9 } }, privacy: { samplingPpm: 100_000 } },
      "this router's delta",
    ],
    ['its own budget is too small', { limits: { budget: { units: toUnits(2), window: { days: 30 } } } }, 'too small'],
  ])('declines a sampled round if %s', (_, options, problem) => {
    const { fleet, key } = announce(options);
    expect(() => fleet.routers[0].check(fleet.coordinator.open(key), NOW)).toThrow(problem);
  });

  it('accepts a sampled round if its own delta is larger', () => {
    const { fleet, key } = announce({ limits: { sampling: { ppm: 25_000, delta: 1e-5 } } });
    expect(fleet.routers[0].check(fleet.coordinator.open(key), NOW).config.v).toBe(2);
  });
});
