/** Checks that both auditors agree on rounds with a signed layout, and that no party accepts other fields. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { epsilonToRho } from '@secagg/dp-noise';
import { auditTranscript } from '@secagg/protocol';
import { auditFiles, splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { addUp, sumsOfRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { type ClusterPolicy, type RoundConfig, splitSignalKey } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { cohortSumsMessage } from '@secagg/schema/internal/messages/total';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { announceSampledRound } from '../../../../libs/protocol/test/stored-rounds/announce-sampled';
import { audit } from '../audit.mjs';
import { decodeKnots, deriveFields } from '../signed-layout.mjs';

const NOW = Date.UTC(2026, 0, 1);
const KEYS = [...buildWatchKeys(['a', 'b']), 'fast:chat', 'slow:chat'];
const PRIVACY = { unit: 'request', rho: epsilonToRho(0.5, 1e-6), deltaInverse: 1e6 } as const;
const EXACT = { privacy: { ...PRIVACY, rho: 'unsafe-none' } } as const;
const ROWS = KEYS.flatMap((key, k) =>
  Array.from({ length: 500 }, (_, i) => ({
    ...splitSignalKey(key),
    success: i % 5 > 0,
    latency_s: (k === 2 ? 574 : 0.3) * (0.5 + i / 499),
    quality: Number(i % 4 > 0),
    ...(k === 2 && { cost_usd: 0.003, tokens: 1000 }),
  })),
);

const root = mkdtempSync(join(tmpdir(), 'second-auditor-layouts-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function announce(
  cluster: Partial<ClusterPolicy> = {},
  plan: Partial<RoundPlan> = {},
  name = 'local',
  isSampled = false,
) {
  const fleet = new LocalFleet({
    name,
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random: unsafeSeededRandom(name),
    nowMs: NOW,
    cluster: {
      layout: createSignedLayout(),
      privacy_units: ['request'],
      unsafe_no_noise: true,
      max_groups: 3,
      ...cluster,
    },
    limits: { unsafeNoNoise: true },
    policy: { protocol_versions: [1, 2, 3], suites: ['pad'] },
  });
  fleet.startEpoch(NOW);
  const limits = { maxRequestsPerRouter: ROWS.length, minParticipantsPerGroup: 4, maxParticipants: 1000 };
  const terms = { keys: KEYS, fields: defaultFields(), privacy: PRIVACY, sendDelayMs: 0, durationMs: 1000 };
  const complete = { ...limits, ...terms, ...plan };
  return { fleet, ...(isSampled ? announceSampledRound(fleet, complete, 25_000, NOW) : fleet.announce(complete, NOW)) };
}

function auditTwice(files: ReadonlyMap<string, Uint8Array>): void {
  const directory = mkdtempSync(join(root, 'round-'));
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
  audit(directory);
  auditFiles(files);
}

function publish({ fleet, key, config }: ReturnType<typeof announce>, added: Record<number, number> = {}) {
  const { coordinator, authority } = fleet;
  const vector = accumulate(config.layout, ROWS).vector.map((units, i) => units + (added[i] ?? 0));
  const { verified } = roundOf(coordinator.state, key);
  for (const router of fleet.routers) router.send(coordinator, key, router.build(verified, vector.slice(), NOW));
  runCommittee(coordinator, fleet.members, NOW + 1000);
  const transcript = coordinator.transcript(key);
  const opened = auditTranscript(authority.publicKey, transcript) as OpenedRound;
  const result = publishedResult(opened);
  const files = splitTranscript(authority.publicKey, transcript, result);
  auditTwice(files);
  return { ...result, opened, files };
}

describe('both auditors', () => {
  it.each([
    ['requests', {}, {}, 574],
    ['requests at the limit without noise', {}, EXACT, 574],
    ['signals', { input: 'signals', latencyBoundSeconds: 900 }, {}, 574],
    ['only success', { measures: ['success'] }, {}, 4096],
  ] as const)('agree on %s', (_, options, plan, latency) => {
    const round = announce({ layout: createSignedLayout(options) }, plan);
    expect(round.config.v).toBe(3);
    expect(publish(round).signal.reward_signals['slow:chat'].avg_latency / latency).toBeCloseTo(1, 1);
  });

  it('agree on a stored sampled round', () => {
    const round = announce({}, {}, 'local', true);
    expect(round.config.v).toBe(3);
    expect(publish(round).signal.reward_signals['slow:chat'].avg_latency / 60).toBeCloseTo(1, 1);
  });

  it.each([
    [{ 43: -5 }, { reason: 'out_of_range', field: 'latency_knot' }],
    [{ 60: 19_200 }, { reason: 'inconsistent', field: 'latency_knot' }],
    [{ 2: 1e7 }, { reason: 'inconsistent', field: 'quality' }],
    [{ 3: 12_000 }, { reason: 'too_many_requests' }],
  ])('find the added units %j implausible', (added, expected) => {
    expect(publish(announce({}, EXACT), added).implausible).toMatchObject([expected]);
  });
});

describe('an announcement that departs from the signed layout', () => {
  const signed = createSignedLayout({ input: 'signals', measures: ['success', 'latency'] });
  const round = announce({ layout: signed });
  const { fleet, config } = round;
  const { epoch } = roundOf(fleet.coordinator.state, round.key).verified;
  const { files } = publish(round);
  const withFields = (change: Partial<typeof signed>) => ({
    layout: { ...config.layout, fields: buildSignedFields({ ...signed, ...change }) },
  });

  it.each<[string, Partial<RoundConfig>]>([
    ['another bound', withFields({ max_latency_ms: 1000 })],
    ['another measure', withFields({ measures: ['success', 'cost'] })],
    ['another input', { layout: { ...config.layout, input: 'requests' } }],
    ['version 1', { v: 1, layout: { ...config.layout, input: undefined } }],
    ['a median', { combination: 'median', groups: 3 }],
  ])('is rejected with %s', (_, change) => {
    const { secretKey } = fleet.coordinator.context.identity;
    const changed = signDocument(roundConfigMessage, config.fleet, { ...config, ...change }, secretKey);
    const details = expect.objectContaining({ check: 'policy.layout' });
    expect(() => verifyAnnouncement(fleet.view, epoch, changed)).toThrow(expect.objectContaining({ details }));
    expect(() => auditTwice(new Map([...files, ['announcement.cbor', signedMessage.encode(changed)]]))).toThrow(
      /announcement: .*layout/,
    );
  });
});

describe('a round with a period', () => {
  const round = announce({ periods: { min_ms: 1000 }, min_participants_per_group: 2 }, { startMs: NOW - 1000 });
  const { fleet, config } = round;
  const { epoch } = roundOf(fleet.coordinator.state, round.key).verified;
  const { files } = publish(round);

  it.each<[string, Partial<RoundConfig>, string]>([
    ['no start', { start_ms: undefined }, 'period.length'],
    ['a short period', { start_ms: NOW - 999 }, 'period.length'],
    ['half of the routers', { min_participants_per_group: 2 }, 'period.participants'],
    ['two groups', { groups: 2 }, 'period.participants'],
  ])('is rejected with %s', (_, change, check) => {
    const { secretKey } = fleet.coordinator.context.identity;
    const changed = signDocument(roundConfigMessage, config.fleet, { ...config, ...change }, secretKey);
    const details = expect.objectContaining({ check });
    expect(() => verifyAnnouncement(fleet.view, epoch, changed)).toThrow(expect.objectContaining({ details }));
    expect(() => auditTwice(new Map([...files, ['announcement.cbor', signedMessage.encode(changed)]]))).toThrow(
      /announcement: .*period/,
    );
  });
});

it.each<Partial<ClusterPolicy>>([
  { privacy_units: ['router'] },
  { verified_inputs: { max_requests_per_router: 10, max_scored_per_router: 1 } },
])('does not sign a layout together with %j', (cluster) => {
  expect(() => announce(cluster)).toThrow(/layout.*must be absent/);
});

it('adds the histograms of two cohorts', () => {
  const parts = ['east', 'west'].map((name) => sumsOfRound(publish(announce({}, EXACT, name)).opened));
  const { sums } = cohortSumsMessage.decode(cohortSumsMessage.encode(addUp(parts)));
  expect(sums.slice(4, 22).reduce((sum, units) => sum + units) / 19_200).toBe(2 * 4 * 500);
});

it('needs less than 30 KB for a contribution with 84 pairs', () => {
  const keys = Array.from({ length: 84 }, (_, k) => `model-${k + 10}:chat`);
  const { fleet, key, config } = announce({}, { keys, maxRequestsPerRouter: 10_000 });
  const { length } = fleet.routers[0].contribution(fleet.coordinator, key, accumulate(config.layout, []).vector, NOW);
  expect(length).toBeLessThan(30_000);
});

describe('the second auditor on the test vectors', () => {
  const { layouts, histograms } = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/layouts.json'), 'utf8'));

  it('derives the same fields', () => {
    for (const { signed, sampled, fields } of layouts) expect(deriveFields(signed, sampled)).toEqual(fields);
  });

  it('decodes the same estimates', () => {
    for (const { counts, error, mean, standard_error, highest, p50, p95 } of histograms) {
      const coordinates = counts.map((sum: number) => ({ name: 'latency_knot', scale: 1, sum }));
      expect(decodeKnots(coordinates, error)).toMatchObject({ value: mean, error: standard_error, highest, p50, p95 });
    }
  });
});
