/** Tests the rounds that a router rejects even if the announcement is validly signed. */
import { type FieldSpec, type FleetPolicy, type RoundConfig } from '@secagg/schema';
import { wordBitsFor } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { worstCaseUnits } from '../src/core/round/privacy';
import { evolveRouter } from '../src/core/router/role';
import { signDocument } from '../src/core/wire/documents';
import { LocalFleet, type LocalFleetOptions } from '../src/local/local-fleet';
import { MinimumRound, REQUESTS } from './support/minimum-round';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, plan, random, Scenario } from './support/scenario';
import { flip } from './support/tamper';

const noise = {
  privacy: { unit: 'request', rho: 0.5, assumedColluders: 1, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 3,
} as const;

interface Setting {
  readonly fleet: LocalFleet;
  readonly scenario: Scenario;
}

/** Creates a fleet whose policy and router limits allow exactly the planned round. */
function start(options: Partial<LocalFleetOptions> = {}, terms: Partial<typeof plan> = noise): Setting {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: now,
    ...options,
    cluster: {
      privacy_units: ['request'],
      min_participants_per_group: 3,
      min_assumed_colluders: 1,
      max_groups: 2,
      max_round_rho_units: 2 ** 39,
      ...options.cluster,
    },
    limits: { maxRoundRhoUnits: 2 ** 39, minHonestPerGroup: 2, ...options.limits },
  });
  return { fleet, scenario: new Scenario(fleet, terms) };
}

/**
 * Has a malicious coordinator alter and sign the announcement, and returns the code with which the first router rejects
 * it.
 */
function rejectionCode(
  { fleet, scenario }: Setting,
  change: (config: RoundConfig) => Partial<RoundConfig>,
  atMs = now,
): string | undefined {
  const config = { ...scenario.config, ...change(scenario.config) };
  const announcement = signDocument(roundConfigMessage, 'local', config, fleet.coordinator.context.identity.secretKey);
  const open = openRoundMessage.encode({ announcement, epoch_certificate: scenario.round.verified.epoch.certificate });
  return catchCode(() => fleet.routers[0].check(open, atMs));
}
const privacy = (changes: Partial<RoundConfig['privacy']>) => (config: RoundConfig) => ({
  privacy: { ...config.privacy, ...changes },
});
const layout = (changes: Partial<RoundConfig['layout']>) => (config: RoundConfig) => ({
  layout: { ...config.layout, ...changes },
});

const setting = start();

it('accepts the round as planned', () => expect(rejectionCode(setting, () => ({}))).toBeUndefined());

it.each<[string, string, (config: RoundConfig) => Partial<RoundConfig>]>([
  ['without noise', 'policy', privacy({ noise_variance_numerator: 0 })],
  [
    'with less noise than the floor',
    'policy',
    (config) =>
      privacy({ noise_variance_numerator: Math.floor(config.privacy.noise_variance_numerator * 0.99) })(config),
  ],
  [
    'with noise too narrow for its grid',
    'policy',
    privacy({ noise_variance_numerator: 1, noise_variance_denominator: 2 }),
  ],
  [
    "with noise outside the sampler's range",
    'policy',
    privacy({ noise_variance_numerator: 1, noise_variance_denominator: 65536 }),
  ],
  [
    'with an understated clip norm',
    'policy',
    (config) => privacy({ clip_norm: requestNorm(config.layout) - 1 })(config),
  ],
  [
    'whose requests exceed the clip norm',
    'policy',
    layout({
      max_requests_per_router: 10,
      fields: plan.fields.map((field) =>
        field.centre_units === 0 ? { ...field, scale: field.scale * 4, bound_units: field.bound_units * 4 } : field,
      ),
    }),
  ],
  ['with another privacy unit', 'policy', privacy({ unit: 'router' })],
  ['with fewer assumed colluders', 'policy', privacy({ assumed_colluders: 0 })],
  ['with no router assumed to be honest', 'policy', privacy({ assumed_colluders: 3 })],
  ['with a lowered minimum', 'policy', () => ({ min_participants_per_group: 2 })],
  ['with more groups than allowed', 'policy', () => ({ groups: 3 })],
  [
    'with groups that cannot all reach their minimum',
    'policy',
    (config) => ({ groups: 2, max_participants: 5, layout: { ...config.layout, max_participants: 5 } }),
  ],
  ['with more participants than its layout allows', 'policy', () => ({ max_participants: 65 })],
  [
    'with words too short for its noise',
    'policy',
    (config) =>
      layout({
        max_requests_per_router: 1,
        word_bits: wordBitsFor({ ...config.layout, max_requests_per_router: 1, noiseStdDevUnits: 0 }),
      })(config),
  ],
  ['with an excessively large delta', 'policy', privacy({ delta_inverse: 2 })],
  ['with a median of two groups', 'policy', () => ({ groups: 2, combination: 'median' })],
  [
    'with the largest possible round number',
    'policy',
    () => ({ round: Number.MAX_SAFE_INTEGER as RoundConfig['round'] }),
  ],
  ['that outlasts its epoch', 'policy', ({ deadline_ms }) => ({ deadline_ms: deadline_ms + 8 * 86_400_000 })],
  ['that ends before it begins', 'policy', (config) => ({ deadline_ms: config.round_time_ms })],
  ['whose send time is not before its deadline', 'policy', (config) => ({ send_from_ms: config.deadline_ms })],
  ['whose send time precedes the round time', 'policy', (config) => ({ send_from_ms: config.round_time_ms - 1 })],
  ['under an unknown policy', 'policy', (config) => ({ policy_version: config.policy_version + 1 })],
  ['under an unknown roster', 'policy', (config) => ({ roster_version: config.roster_version + 1 })],
  ['for a cluster that is not in the policy', 'policy', () => ({ cluster: 'cd'.repeat(32) as RoundConfig['cluster'] })],
  ['for another fleet', 'policy', () => ({ fleet: 'elsewhere' })],
  ['whose epoch hash differs from the certificate', 'wrong_epoch', () => ({ epoch_hash: new Uint8Array(32) })],
  [
    'whose epoch number differs from the certificate',
    'wrong_epoch',
    (config) => ({ epoch: (config.epoch + 1) as RoundConfig['epoch'] }),
  ],
  [
    'after its epoch has expired',
    'wrong_epoch',
    ({ round_time_ms, send_from_ms, deadline_ms }) => ({
      round_time_ms: round_time_ms + 8 * 86_400_000,
      send_from_ms: send_from_ms + 8 * 86_400_000,
      deadline_ms: deadline_ms + 8 * 86_400_000,
    }),
  ],
  [
    'announced by a party without the coordinator role',
    'wrong_role',
    () => ({ coordinator: setting.fleet.routers[1].identity.id }),
  ],
  [
    'announced by an unknown coordinator',
    'unknown_party',
    () => ({ coordinator: 'stranger' as RoundConfig['coordinator'] }),
  ],
])('rejects a round %s', (_name, code, change) => expect(rejectionCode(setting, change)).toBe(code));

it('rejects an announcement or epoch certificate with an invalid signature', () => {
  const { fleet, scenario } = setting;
  const epoch_certificate = scenario.round.verified.epoch.certificate;
  const { announcement } = scenario.round.verified;
  const check = (signed: typeof announcement, certificate = epoch_certificate) =>
    catchCode(() =>
      fleet.routers[0].check(openRoundMessage.encode({ announcement: signed, epoch_certificate: certificate }), now),
    );
  expect(check(signDocument(roundConfigMessage, 'local', scenario.config, fleet.routers[1].identity.secretKey))).toBe(
    'bad_signature',
  );
  expect(
    check(signDocument(roundConfigMessage, 'elsewhere', scenario.config, fleet.coordinator.context.identity.secretKey)),
  ).toBe('bad_signature');
  expect(check({ ...announcement, signature: flip(announcement.signature) })).toBe('bad_signature');
  expect(check(announcement, { ...epoch_certificate, signatures: epoch_certificate.signatures.slice(1) })).toBe(
    'bad_signature',
  );
  expect(
    check(announcement, {
      ...epoch_certificate,
      signatures: [epoch_certificate.signatures[1], ...epoch_certificate.signatures.slice(1)],
    }),
  ).toBe('bad_signature');
  expect(check(announcement)).toBeUndefined();
});

it.each([
  ['too far ahead', now + 60_001, 'policy'],
  ['too far behind', now - 60_001, 'policy'],
  ['off by exactly the tolerance', now + 60_000, undefined],
])('applies the clock tolerance when its clock is %s', (_name, atMs, code) =>
  expect(rejectionCode(setting, () => ({}), atMs)).toBe(code),
);

describe('after contributing to a round', () => {
  const { fleet, scenario } = start();
  const [router] = fleet.routers;
  const earlier = new Scenario(fleet, noise);
  const later = new Scenario(fleet, noise);
  const unanswered = router.check(fleet.coordinator.open(earlier.key), now);
  later.contribute([router]);

  it('rejects the same round, another configuration of it, and lower rounds', () => {
    expect(rejectionCode({ fleet, scenario: later }, () => ({}))).toBe('stale_round');
    expect(rejectionCode({ fleet, scenario: later }, ({ deadline_ms }) => ({ deadline_ms: deadline_ms + 1 }))).toBe(
      'stale_round',
    );
    expect(rejectionCode({ fleet, scenario }, () => ({}))).toBe('stale_round');
  });

  it('rejects a lower round that it had already checked', () => {
    expect(catchCode(() => router.build(unanswered, new Float64Array(later.dimension), now))).toBe('stale_round');
  });

  it('rejects an already checked second configuration, even without noise', () => {
    const quiet = start(
      { cluster: { unsafe_no_noise: true }, limits: { unsafeNoNoise: true } },
      { minParticipantsPerGroup: 3, privacy: { ...plan.privacy, assumedColluders: 1 } },
    );
    const { config } = quiet.scenario;
    const [one, two] = [1000, 2000].map((ms) => {
      const announcement = signDocument(
        roundConfigMessage,
        'local',
        { ...config, deadline_ms: now + ms },
        quiet.fleet.coordinator.context.identity.secretKey,
      );
      return quiet.fleet.routers[0].check(
        openRoundMessage.encode({ announcement, epoch_certificate: quiet.scenario.round.verified.epoch.certificate }),
        now,
      );
    });
    const vector = () => new Float64Array(quiet.scenario.dimension);
    expect(catchCode(() => quiet.fleet.routers[0].build(one, vector(), now))).toBeUndefined();
    expect(catchCode(() => quiet.fleet.routers[0].build(two, vector(), now))).toBe('stale_round');
  });
});

it('compares the round time only with its clock, not with earlier rounds', () => {
  const { fleet, scenario } = start();
  scenario.contribute([fleet.routers[0]]);
  const later = new Scenario(fleet, noise);
  const earlier = ({ round_time_ms }: RoundConfig) => ({ round_time_ms: round_time_ms - 1 });
  expect(rejectionCode({ fleet, scenario: later }, earlier)).toBeUndefined();
  const tolerance = fleet.view.policy.clock_tolerance_ms;
  expect(rejectionCode({ fleet, scenario: later }, earlier, now + tolerance)).toBe('policy');
});

it('rejects an epoch below the highest that it contributed in', () => {
  const { fleet, scenario } = start();
  const oldOpen = new Scenario(fleet, noise);
  const { epoch } = scenario.round.verified;
  fleet.startEpoch(now);
  new Scenario(fleet, noise).contribute([fleet.routers[0]]);
  const config = { ...oldOpen.config, round: (oldOpen.config.round + 10) as RoundConfig['round'] };
  const announcement = signDocument(roundConfigMessage, 'local', config, fleet.coordinator.context.identity.secretKey);
  const open = openRoundMessage.encode({ announcement, epoch_certificate: epoch.certificate });
  expect(catchCode(() => fleet.routers[0].check(open, now))).toBe('wrong_epoch');
  expect(catchCode(() => fleet.routers[1].check(open, now))).toBeUndefined();
});

it('rejects a noise standard deviation below 1/2 regardless of cost', () => {
  const fields = ['samples', 'successes', 'latency'].map((name) => ({
    name: name as FieldSpec['name'],
    scale: 1,
    bound_units: 1,
    centre_units: 0,
  }));
  const terms = { fields, privacy: { ...noise.privacy, rho: 4, assumedColluders: 2 }, minParticipantsPerGroup: 3 };
  const generous = start(
    {
      cluster: { max_round_rho_units: 2 ** 50 },
      limits: { maxRoundRhoUnits: 2 ** 50, minHonestPerGroup: 1 },
    },
    terms,
  );
  const withVariance = (numerator: number, denominator: number) =>
    privacy({ noise_variance_numerator: numerator, noise_variance_denominator: denominator });
  expect(rejectionCode(generous, withVariance(1, 4))).toBeUndefined();
  expect(rejectionCode(generous, withVariance(15, 64))).toBe('policy');
});

it('rejects a round announced under a superseded policy or roster', () => {
  const { fleet, scenario } = start();
  distribute(fleet, nextDocuments(fleet, {}));
  expect(rejectionCode({ fleet, scenario }, () => ({}))).toBe('policy');
  // Claiming the newer version does not help, because its terms then apply.
  const stricter = start();
  distribute(
    stricter.fleet,
    nextDocuments(stricter.fleet, {
      policy: ({ clusters }: FleetPolicy) => ({
        clusters: clusters.map((cluster) => ({ ...cluster, min_participants_per_group: 4 })),
      }),
    }),
  );
  const versions = { policy_version: 2, roster_version: 2 };
  expect(rejectionCode(stricter, () => versions)).toBe('policy');
  expect(rejectionCode(stricter, () => ({ ...versions, min_participants_per_group: 4 }))).toBeUndefined();
});

it('rejects rounds once it is revoked, expired or outside the cluster', () => {
  const { fleet, scenario } = start();
  const [router] = fleet.routers;
  const { id } = router.identity;
  const versions = { policy_version: 2, roster_version: 2 };
  const committee = fleet.view.policy.committee;
  for (const [changes, code] of [
    [{ revoke: [id] }, 'revoked'],
    [{ certificates: { [id]: { not_after_ms: now - 1 } } }, 'expired'],
    [
      {
        policy: ({ clusters }: FleetPolicy) => ({
          committee,
          clusters: clusters.map((cluster) => ({
            ...cluster,
            members: fleet.routers.slice(1).map((other) => other.identity.id),
          })),
        }),
      },
      'policy',
    ],
  ] as const) {
    const changed = start();
    distribute(changed.fleet, nextDocuments(changed.fleet, changes));
    expect(
      rejectionCode(changed, () => ({
        ...versions,
        policy_version: changed.fleet.routers[0].state.view.policy.version,
      })),
    ).toBe(code);
  }
  expect(scenario.round.phase).toBe('collecting');
});

describe('when its own limits are stricter than the policy', () => {
  it.each([
    ['the cost per round', { maxRoundRhoUnits: 2 ** 38 }],
    ['the honest quorum', { minHonestPerGroup: 3 }],
    ['the privacy unit', { privacyUnit: 'router' }],
  ] as const)('enforces its limit on %s', (_name, limits) =>
    expect(rejectionCode(start({ limits }), () => ({}))).toBe('policy'),
  );

  it('rejects a round without noise unless it also allows that', () => {
    expect(rejectionCode(start({ cluster: { unsafe_no_noise: true } }), privacy({ noise_variance_numerator: 0 }))).toBe(
      'policy',
    );
    expect(
      rejectionCode(
        start({ cluster: { unsafe_no_noise: true }, limits: { unsafeNoNoise: true } }),
        privacy({ noise_variance_numerator: 0 }),
      ),
    ).toBeUndefined();
  });

  it('rejects a round that exceeds its budget, even in a new epoch', () => {
    const units = worstCaseUnits(setting.scenario.config);
    const { fleet } = start({ limits: { budget: { units: 2 * units + 1, window: 'lifetime' } } });
    const [router] = fleet.routers;
    const answer = () => catchCode(() => new Scenario(fleet, noise).contribute([router]));
    expect([answer(), answer(), answer()]).toEqual([undefined, undefined, 'budget_exhausted']);
    fleet.startEpoch(now);
    expect(answer()).toBe('budget_exhausted');
  });
});

it('clips its vector to the announced norm for unit `router`', () => {
  const { fleet, scenario } = start(
    { cluster: { privacy_units: ['router'] }, limits: { privacyUnit: 'router' } },
    { ...noise, privacy: { ...noise.privacy, unit: 'router', routerClipNorm: 1000, rho: 0.5 } },
  );
  const [router] = fleet.routers;
  const vector = new Float64Array(scenario.dimension).fill(2 ** 20);
  const sent: number[] = [];
  // Noise is added in place right after clipping, so capture the vector at the first request for randomness.
  const round = router.check(fleet.coordinator.open(scenario.key), now);
  Object.defineProperty(router, 'random', {
    value: (length: number) => {
      if (sent.length === 0) sent.push(...vector);
      return random(length);
    },
  });
  router.build(round, vector, now);
  expect(Math.hypot(...sent)).toBeLessThanOrEqual(1000);
  expect(Math.hypot(...sent)).toBeGreaterThan(990);
  expect(vector).toEqual(new Float64Array(scenario.dimension));
});

it('skips earlier rounds and assumes budget was spent after a restore', () => {
  const { fleet, scenario } = start();
  const [router] = fleet.routers;
  const tolerance = fleet.view.policy.clock_tolerance_ms;
  const roundTime = scenario.config.round_time_ms;
  const units = worstCaseUnits(scenario.config);
  const check = (atMs: number) => rejectionCode({ fleet, scenario }, () => ({}), atMs);
  expect(check(roundTime)).toBeUndefined();
  evolveRouter(router.state, { type: 'restored', atMs: roundTime - tolerance - 1, units: 0 });
  expect(check(roundTime)).toBeUndefined();
  evolveRouter(router.state, { type: 'restored', atMs: roundTime - tolerance, units: 0 });
  expect(check(roundTime)).toBe('stale_round');
  expect(check(roundTime + tolerance + 1)).toBe('stale_round');
  // A second restore with an earlier clock does not undo the restriction.
  evolveRouter(router.state, { type: 'restored', atMs: 0, units: 0 });
  expect(check(roundTime)).toBe('stale_round');

  const fresh = start();
  const { budget } = fresh.fleet.routers[0].limits;
  evolveRouter(fresh.fleet.routers[0].state, { type: 'restored', atMs: 1, units: budget.units - units + 1 });
  expect(rejectionCode(fresh, () => ({}))).toBe('budget_exhausted');
});

describe('when the policy signs a minimum of routers per pair', () => {
  const scenario = new MinimumRound();
  const offer = (routers: number, requests: number) =>
    rejectionCode({ fleet: scenario.fleet, scenario }, layout({ pair_minimum: { routers, requests } }));

  it('accepts the signed minimum', () => expect(offer(3, REQUESTS)).toBeUndefined());

  it('rejects fewer routers', () => expect(offer(2, REQUESTS)).toBe('policy'));

  it('rejects fewer requests', () => expect(offer(3, REQUESTS - 1)).toBe('policy'));
});
