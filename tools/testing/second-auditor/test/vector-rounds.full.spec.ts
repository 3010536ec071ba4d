/** Checks that both auditors agree on vector rounds, and that every party rejects an unsafe vector announcement. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { auditTranscript } from '@secagg/protocol';
import { auditFiles, splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { sumsOfRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { decodeVectorSum } from '@secagg/protocol/internal/core/result/vector-result';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type RoundConfig } from '@secagg/schema';
import { encodeVector, type VectorLayout } from '@secagg/schema/internal/layout/vector';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { audit } from '../audit.mjs';

const NOW = Date.UTC(2026, 0, 1);
const LENGTH = 300;
const root = mkdtempSync(join(tmpdir(), 'second-auditor-vectors-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

interface Options {
  readonly rho?: RoundPlan['privacy']['rho'];
  readonly suite?: RoundPlan['suite'];
  /** The units that the first router sends without clipping. */
  readonly unclipped?: number;
  readonly maxExamples?: number;
}

/** Runs a round in which four of five routers send the largest possible value in the same element. */
function runRound({ rho = 'unsafe-none', suite = 'pad', unclipped, maxExamples }: Options = {}) {
  const unit = maxExamples ? 'example' : 'router';
  const fleet = new LocalFleet({
    routers: 5,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: NOW,
    cluster: { unsafe_no_noise: true, max_groups: 2, privacy_units: [unit, 'request'] },
    limits: { unsafeNoNoise: true, privacyUnit: unit },
    policy: { suites: [suite] },
  });
  const { coordinator } = fleet;
  fleet.startEpoch(NOW);
  const { key, config } = fleet.announce(
    {
      keys: [],
      fields: [],
      vector: { length: LENGTH, l2Bound: 0.3, maxExamples },
      maxRequestsPerRouter: 1,
      minParticipantsPerGroup: 3,
      maxParticipants: 4,
      privacy: { unit, rho, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    NOW,
  );
  fleet.routers.slice(0, 4).forEach((router, i) => {
    const units = encodeVector(config.layout.vector as VectorLayout, new Float64Array(LENGTH).fill(-1e9, 0, 1));
    const bytes =
      i === 0 && unclipped
        ? buildContribution(
            router.check(coordinator.open(key), NOW),
            router.identity,
            units.fill(unclipped),
            random,
            NOW,
          ).bytes
        : router.contribution(coordinator, key, units, NOW);
    coordinator.contribute(key, bytes);
  });
  runCommittee(coordinator, fleet.members, NOW + 1000);
  const transcript = coordinator.transcript(key);
  const opened = auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound;
  const result = publishedResult(opened);
  return { fleet, opened, result, files: splitTranscript(fleet.authority.publicKey, transcript, result) };
}

function auditAgain(files: ReadonlyMap<string, Uint8Array>): unknown {
  const directory = mkdtempSync(join(root, 'round-'));
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
  return audit(directory);
}

describe.each(['pad', 'rlwe-2048', 'rlwe-4096'] as const)('a vector round in suite %s', (suite) => {
  it('opens the largest possible sum exactly', () => {
    const { opened, files } = runRound({ suite });
    expect([...(decodeVectorSum(opened) ?? [])]).toEqual([-1.2, ...new Array<number>(LENGTH - 1).fill(0)]);
    expect(auditAgain(files)).toBe('round 1, 4 routers in 1 group(s)');
  });

  it('passes both auditors with noise', () => {
    const { files, result } = runRound({ suite, rho: 0.02 });
    // Two honest routers supply the variance 0.3^2 / (2 rho), and four contribute.
    expect(result.vector?.standard_error).toBeCloseTo(Math.sqrt((2 * 0.09) / 0.04), 3);
    expect(() => auditFiles(files)).not.toThrow();
    expect(auditAgain(files)).toBe('round 1, 4 routers in 1 group(s)');
  });
});

describe('with the privacy unit example', () => {
  it('opens the largest possible sum of examples', () => {
    const { opened, files } = runRound({ maxExamples: 1000 });
    expect(decodeVectorSum(opened)?.[0]).toBeCloseTo(-1200, 6);
    expect(auditAgain(files)).toBe('round 1, 4 routers in 1 group(s)');
  });

  it('calibrates the noise to one example', () => {
    const { files, result } = runRound({ maxExamples: 1000, rho: 0.02 });
    expect(result.vector?.standard_error).toBeCloseTo(Math.sqrt((2 * 0.09) / 0.04), 2);
    expect(auditAgain(files)).toBe('round 1, 4 routers in 1 group(s)');
  });

  it('rejects a clip norm without the rounding allowance in both auditors', () => {
    const { fleet, opened, files } = runRound({ maxExamples: 1000, rho: 0.02 });
    const { config, epoch } = opened.round;
    const changed = { ...config, privacy: { ...config.privacy, clip_norm: 2 ** 16 } };
    const signed = signDocument(
      roundConfigMessage,
      config.fleet,
      changed,
      fleet.coordinator.context.identity.secretKey,
    );
    expect(() => verifyAnnouncement(fleet.view, epoch, signed)).toThrow('vector round requires');
    const forged = new Map([...files, ['announcement.cbor', signedMessage.encode(signed)]]);
    expect(() => auditAgain(forged)).toThrow('vector round requires');
  });
});

it('withholds a sum that is longer than the bounds allow', () => {
  const { files, result } = runRound({ unclipped: 2 ** 23 });
  expect(result).toMatchObject({ implausible: [{ reason: 'out_of_range' }] });
  expect(result.vector).toBeUndefined();
  expect(auditAgain(files)).toMatch(/implausible/);
});

describe('with a valid transcript', () => {
  let round: ReturnType<typeof runRound>;
  beforeAll(() => {
    round = runRound({ rho: 0.02 });
  });

  it('rejects an understated standard error in both auditors', () => {
    const { result, files } = round;
    const forged = { ...result, vector: { ...result.vector, standard_error: 0 } };
    const changed = new Map([...files, ['signal.json', Buffer.from(`${JSON.stringify(forged, null, 2)}\n`)]]);
    expect(() => auditFiles(changed)).toThrow();
    expect(() => auditAgain(changed)).toThrow('standard_error');
  });

  it('keeps the round out of a total of cohorts', () => {
    expect(() => sumsOfRound(round.opened)).toThrow('vector rounds');
  });

  it.each<[string, (config: RoundConfig) => Partial<RoundConfig>, RegExp]>([
    ['the unit request', ({ privacy }) => ({ privacy: { ...privacy, unit: 'request' } }), /vector round requires/],
    ['another clip norm', ({ privacy }) => ({ privacy: { ...privacy, clip_norm: 2 ** 17 } }), /vector round requires/],
    ['several groups', () => ({ groups: 2, min_participants_per_group: 2 }), /exactly one group/],
    ['no space for noise', ({ layout }) => ({ layout: { ...layout, word_bits: 21 } }), /word[ _](size|bits)/],
  ])('rejects an announcement with %s in both auditors', (_, change, problem) => {
    const { fleet, opened, files } = round;
    const { config, epoch } = opened.round;
    const { secretKey } = fleet.coordinator.context.identity;
    const signed = signDocument(roundConfigMessage, config.fleet, { ...config, ...change(config) }, secretKey);
    expect(() => verifyAnnouncement(fleet.view, epoch, signed)).toThrow(problem);
    expect(() => auditAgain(new Map([...files, ['announcement.cbor', signedMessage.encode(signed)]]))).toThrow(problem);
  });
});
