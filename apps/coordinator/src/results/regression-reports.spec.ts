import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { createTasks } from '@secagg/fixtures/tasks';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { RegressionFollower, summariseWithinLimit } from '@secagg/regressions/follower';
import { transcriptMessage } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { findUsualInterval, RegressionReports } from './regression-reports';
import { encodeSummary } from './round-summaries';

jest.mock('@secagg/regressions/follower', () => {
  const actual = jest.requireActual<{ summariseWithinLimit: () => unknown }>('@secagg/regressions/follower');
  return { ...actual, summariseWithinLimit: jest.fn(actual.summariseWithinLimit) };
});

it.each([
  ['a pause after the first round', [0, 53], 0],
  ['a pause among regular rounds', [0, 6, 203, 209, 215], 6],
  ['two pauses', [0, 100, 106, 112, 300], 6],
  ['daily rounds in any order', [72, 0, 48, 24], 24],
])('finds the usual interval with %s', (_, times, expected) => expect(findUsualInterval(times)).toBe(expected));

describe('when the checkpoint cannot be written', () => {
  afterEach(() => jest.restoreAllMocks());

  it('serves the report while the task retries the write', async () => {
    const checkpoint = { round: 1 };
    const updated = { done: true, value: { report: { rounds: [1], regressions: [] }, checkpoint } };
    jest.spyOn(RegressionFollower.prototype, 'update').mockReturnValue({ next: () => updated } as never);
    const fault = new Error('the database is read-only');
    const writeCheckpoint = jest.fn().mockRejectedValue(fault);
    const summaries = { listRounds: async () => [], readCheckpoint: async () => undefined, writeCheckpoint };
    const errors: unknown[] = [];
    const runtime = { store: { summaries }, tasks: createTasks(errors) };
    const reports = new RegressionReports(runtime as never, { warn: jest.fn() });

    expect(await reports.get('ab')).toMatchObject({ rounds: [1] });
    await until(() => errors.includes(fault));
    expect(await reports.get('ab')).toMatchObject({ rounds: [1] });

    writeCheckpoint.mockClear().mockResolvedValue(undefined);
    await until(() => writeCheckpoint.mock.calls.length > 0);
    expect(writeCheckpoint).toHaveBeenCalledWith('ab', checkpoint);
  });
});

it('adds a replacement of a member to an alarm', async () => {
  const toTime = (round: number): string => new Date(round * 86_400_000).toISOString();
  const regressions = [{ start: { round: 3, time: toTime(3) } }];
  const update = jest.spyOn(RegressionFollower.prototype, 'update');
  update.mockReturnValue({ next: () => ({ done: true, value: { report: { regressions } } }) } as never);
  const summaries = { listRounds: async () => [1, 2, 3, 4], read: async () => '{}', readCheckpoint: jest.fn() };
  const signal = async (key: string): Promise<string> => {
    const round = Number(key.at(-1));
    return JSON.stringify({ signal: { timestamp: toTime(round) }, participants: ['a', round < 3 ? 'b' : 'c'] });
  };
  const reports = new RegressionReports({ store: { summaries, signal } } as never, { warn: jest.fn() });
  const report = await reports.get('ab').finally(() => update.mockRestore());
  expect(report.regressions).toEqual([
    { ...regressions[0], members_changed: { time: toTime(3), began: 1, stopped: 1 } },
  ]);
});

describe("if a round's summary lacks its sums", () => {
  const nowMs = Date.UTC(2026, 0, 1);
  const fleet = new LocalFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    random,
    nowMs,
    policy: { protocol_versions: [1, 3] },
    cluster: { privacy_units: ['request'], layout: createSignedLayout() },
  });
  fleet.startEpoch(nowMs);
  const privacy = { unit: 'request', rho: 1, deltaInverse: 1_000_000 } as const;
  const sizes = { maxRequestsPerRouter: 1000, minParticipantsPerGroup: 3, maxParticipants: 3 };
  const { key, config } = fleet.announce(
    { keys: ['m:t'], fields: [], ...sizes, privacy, sendDelayMs: 0, durationMs: 1000 },
    nowMs,
  );
  const { vector } = accumulate(
    config.layout,
    Array(1000).fill({ model: 'm', task: 't', success: true, latency_s: 2 }),
  );
  for (const router of fleet.routers)
    router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, vector, nowMs));
  runCommittee(fleet.coordinator, fleet.members, nowMs + 1000);
  const transcript = fleet.coordinator.transcript(key);
  const stored = publishedResult(
    auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound,
  ) as unknown as PublishedSignal;

  it('finds them for a catalogue that is too large to test', async () => {
    const unused = { round: 1, timeMs: nowMs, participants: 0, unused: 'too_large', keys: [], columns: {} } as const;
    jest.mocked(summariseWithinLimit).mockReturnValueOnce(unused);
    const opened = auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound;
    const text = encodeSummary(opened, publishedResult(opened));
    const summaries = { listRounds: async () => [1], read: async () => text, readCheckpoint: jest.fn() };
    const reports = new RegressionReports({ store: { summaries } } as never, { warn: jest.fn() });
    expect(await reports.listLatestRounds(config.cluster, 1)).toEqual([{ round: 1 }]);
    expect((await reports.findRound(config.cluster, 1))?.source?.kind).toBe('sums');
  });

  it('recomputes them once, and again after a failed read', async () => {
    const read = jest
      .fn()
      .mockRejectedValueOnce(new Error('locked'))
      .mockResolvedValue(transcriptMessage.encode(transcript));
    const store = { summaries: { read: async () => '{}' }, transcripts: { read } };
    const reports = new RegressionReports({ store, journal: fleet.coordinator } as never, { warn: jest.fn() });
    const serve = async () => serveSignal(stored, undefined, await reports.findServedRound(config.cluster, stored));
    await expect(serve()).rejects.toThrow('locked');
    for (const { signal } of [await serve(), await serve()])
      expect(signal.reward_signals['m:t'].avg_latency).toBeCloseTo(2, 1);
    expect(read).toHaveBeenCalledTimes(2);
  });

  it.each([true, undefined])('needs them without histograms only if counts_clipping is set (%s)', async (isSet) => {
    const { view } = fleet.coordinator.state;
    const clusters = [{ cluster: config.cluster, layout: { pairs: { counts_clipping: isSet } } }];
    const journal = { state: { view: { ...view, policy: { ...view.policy, clusters } } } };
    const transcripts = { read: async () => transcriptMessage.encode(transcript) };
    const store = { summaries: { read: async () => '{}' }, transcripts };
    const reports = new RegressionReports({ store, journal } as never, { warn: jest.fn() });
    const details = { 'm:t': { ...stored.details['m:t'], highest_knots: undefined } };
    const round = await reports.findServedRound(config.cluster, { ...stored, details });
    expect(round?.source?.kind).toBe(isSet && 'sums');
  });
});
