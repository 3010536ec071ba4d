/** Tests that a router bounds every value that a coordinator chooses in an announcement. */
import { clipToL2Ball } from '@secagg/dp-noise';
import {
  type ClusterPolicy,
  createClusterHash,
  type OpenRound,
  type PartyId,
  type RewardObservation,
  type RoundConfig,
  splitSignalKey,
} from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { buildWatchKeys, isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import * as fc from 'fast-check';
import { type RoundPlan } from '../src/core/coordinator/announce-round';
import { type VerifiedRound } from '../src/core/round/verified-round';
import { buildContribution } from '../src/core/router/contribute';
import { signDocument } from '../src/core/wire/documents';
import { LocalFleet, type LocalFleetOptions } from '../src/local/local-fleet';
import { decideRoundCharge } from '../src/core/router/check-round';
import { adaptToChanges, changeAnnouncement } from './support/announcement-changes';
import { type Changes, distribute, nextDocuments } from './support/rosters';
import { now, random, Scenario } from './support/scenario';

const ROUTERS = 7;
const SIGNED_MINIMUM = 4;
const PERIOD_MS = 60_000;
const privacy = { unit: 'request', rho: 0.005, assumedColluders: 1, deltaInverse: 1_000_000 } as const;
const fields = defaultFields({ unitsPerRequest: 1024, quality: true, cost: true });

interface Setting {
  /** The greater of the eligible routers and the signed minimum. */
  readonly highest: number;
  readonly cluster?: Partial<ClusterPolicy>;
  readonly limits?: LocalFleetOptions['limits'];
  readonly documents?: Changes;
  readonly plan?: Partial<RoundPlan>;
}

const ROSTERS: Record<string, Setting> = {
  'every router': { highest: ROUTERS },
  'two revoked routers': { highest: ROUTERS - 2, documents: { revoke: ['router-5', 'router-6'] } },
  'five members and a stranger': {
    highest: 5,
    cluster: { members: ['router-0', 'router-1', 'router-2', 'router-3', 'router-4', 'stranger'] as PartyId[] },
  },
  'a second cluster': {
    highest: ROUTERS,
    documents: {
      policy: ({ clusters: [first] }) => ({
        clusters: [first, { ...first, cluster: createClusterHash('local', 'second') }].sort((a, b) =>
          a.cluster < b.cluster ? -1 : 1,
        ),
      }),
    },
  },
  'a signed minimum above the roster': {
    highest: 9,
    cluster: { min_participants_per_group: 9 },
    plan: { minParticipantsPerGroup: 9 },
  },
};

const pairs = { models: ['m'], maxRequests: 100, minimum: { routers: 3, requests: 40 } };
const signedPairs: Setting = {
  highest: ROUTERS,
  cluster: { privacy_units: ['request'], layout: createSignedLayout({ pairs }), periods: { min_ms: PERIOD_MS } },
  plan: { keys: buildWatchKeys(['a', 'b']), startMs: now - 2 * PERIOD_MS, minParticipantsPerGroup: 6 },
};

const MODES: Record<string, Setting> = {
  'signed pairs': signedPairs,
  'the unit router': {
    highest: ROUTERS,
    limits: { privacyUnit: 'router' },
    plan: { privacy: { ...privacy, unit: 'router', routerClipNorm: 10_000 } },
  },
  vectors: {
    highest: ROUTERS,
    limits: { privacyUnit: 'router' },
    plan: { keys: [], fields: [], vector: { length: 4, l2Bound: 1 }, privacy: { ...privacy, unit: 'router' } },
  },
};

function start({ cluster, limits, documents, plan }: Setting): Scenario {
  const fleet = new LocalFleet({
    routers: ROUTERS,
    committee: { size: 3, threshold: 2 },
    random,
    nowMs: now,
    policy: { protocol_versions: [1, 2, 3, 4, 5] },
    cluster: { min_participants_per_group: SIGNED_MINIMUM, ...cluster },
    limits,
  });
  if (documents) distribute(fleet, nextDocuments(fleet, documents));
  return new Scenario(fleet, { fields, privacy, minParticipantsPerGroup: SIGNED_MINIMUM, suite: 'pad', ...plan });
}

/** Signs the announcement as the coordinator, and lets the first router check it. */
function check({ fleet, round }: Scenario, config: RoundConfig): VerifiedRound {
  const { secretKey } = fleet.coordinator.context.identity;
  const open: OpenRound = {
    announcement: signDocument(roundConfigMessage, fleet.view.fleet, config, secretKey),
    epoch_certificate: round.verified.epoch.certificate,
  };
  return fleet.routers[0].check(openRoundMessage.encode(open), now);
}

const rejectedAt = (name: string) =>
  expect.objectContaining({ code: 'policy', details: expect.objectContaining({ check: name }) });

describe.each(Object.entries(ROSTERS))('in a cluster with %s', (_name, setting) => {
  const scenario = start(setting);
  const announce = (minimum: number) => () =>
    check(scenario, adaptToChanges(scenario.config, { ...scenario.config, min_participants_per_group: minimum }));

  it(`accepts a minimum of ${setting.highest}`, () => expect(announce(setting.highest)).not.toThrow());

  it('declines a higher minimum', () => expect(announce(setting.highest + 1)).toThrow(rejectedAt('round.minimum')));
});

describe.each([
  ['signed pairs', signedPairs],
  ['an unsigned layout', ROSTERS['every router']],
])('with %s', (_name, setting) => {
  const largest = buildWatchKeys([...'abcdefgh'], 'judge');
  const watch = (keys: string[]) => start({ ...setting, plan: { ...setting.plan, keys: keys.toSorted() } });

  it('accepts the largest list that a plan can watch', () => {
    const scenario = watch(largest);
    expect(check(scenario, scenario.config).config.layout.keys.filter(isWatchKey)).toHaveLength(29);
  });

  it.each(['["x","y"]:secagg.watch', 'malformed:secagg.judge'])('declines the further key %s', (key) => {
    const scenario = watch([...largest, key]);
    expect(() => check(scenario, scenario.config)).toThrow(rejectedAt('round.watched_pairs'));
  });
});

describe('a transcript of an earlier release', () => {
  it('still verifies with more watched pairs than a router accepts', () => {
    const keys = Array.from({ length: 30 }, (_, i) => `["a","b${i}"]:secagg.watch`).sort();
    const scenario = start({ highest: ROUTERS, plan: { keys } });
    const { coordinator, routers } = scenario.fleet;
    for (const { identity } of routers) {
      const vector = new Float64Array(scenario.dimension);
      coordinator.contribute(
        scenario.key,
        buildContribution(scenario.round.verified, identity, vector, random, now).bytes,
      );
    }
    expect(scenario.finish().audit().round.config.layout.keys).toEqual(keys);
  });
});

const getDistance = (vector: Float64Array): number => Math.hypot(...vector);

const EXTREMES = [true, false].flatMap((success) =>
  [0, 1e6].flatMap((size) =>
    [0, 1].map((quality) => ({ success, quality, latency_s: size, cost_usd: size, tokens: 1 })),
  ),
);

/** Measures how far one privacy unit can move a router's vector. For requests, it ignores the announced clip norm. */
function measureSensitivity({ layout, privacy: terms }: RoundConfig): number {
  if (layout.vector) return layout.vector.bound_units;
  if (terms.unit === 'router') {
    const vector = Float64Array.of(2 ** 47);
    clipToL2Ball(vector, terms.clip_norm);
    return getDistance(vector);
  }
  const rows = layout.keys.flatMap((key) => EXTREMES.map((row) => ({ ...splitSignalKey(key), ...row })));
  const encode = (...counted: RewardObservation[]) => accumulate(layout, counted).vector;
  return Math.max(...rows.map((row) => getDistance(encode(row))));
}

/** Returns the cost of the Gaussian mechanism (Bun and Steinke, 2016, Proposition 1.6), in units of 2^-40 rho. */
function computeUnits(config: RoundConfig, routers: number): number {
  const { privacy: terms } = config;
  const shares = routers - terms.assumed_colluders;
  const variance = (shares * terms.noise_variance_numerator) / terms.noise_variance_denominator;
  return shares > 0 ? Math.floor((2 ** 40 * measureSensitivity(config) ** 2) / (2 * variance)) : Infinity;
}

describe.each(Object.entries({ ...ROSTERS, ...MODES }))(
  'whatever a coordinator announces with %s',
  (_name, setting) => {
    it("charges at least the cost that all routers' noise would give", async () => {
      const scenario = start(setting);
      const [router] = scenario.fleet.routers;
      let accepted = 0;
      const property = fc.property(changeAnnouncement(scenario.config), (config) => {
        const round = unlessRefused(() => check(scenario, config));
        if (!round) return;
        accepted++;
        const charge = decideRoundCharge(router.state, router, round, now);
        expect(computeUnits(config, setting.highest)).toBeLessThanOrEqual(
          charge?.kind === 'charged' ? charge.units : 0,
        );
      });
      await fc.assert(property, { numRuns: 300 });
      expect(accepted).toBeGreaterThan(20);
    });
  },
);
