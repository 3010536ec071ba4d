import { type FleetRegressions } from '@secagg/client';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { SecaggError, type Transcript } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { checkResultFormat, showResult } from './show-result';
import { fetchResults, type ResultSource, serveResult } from './verified-results';

const START_MS = Date.UTC(2026, 0, 1);
const random = unsafeSeededRandom('verified results');
const fleet = new LocalFleet({ routers: 4, committee: { size: 1, threshold: 1 }, random, nowMs: START_MS });
fleet.startEpoch(START_MS);

/** The fourth round follows the first after almost exactly a week. */
const DELAYS_MS = [0, 60_000, DAY_MS, 7 * DAY_MS - 60_000];

/** The second round aborts. The others have 4,000 requests each. */
const rounds = [4, 0, 4, 4].map((participants, i) => {
  const nowMs = START_MS + DELAYS_MS[i];
  const { key, config } = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10_000,
      minParticipantsPerGroup: 3,
      maxParticipants: 30,
      privacy: { unit: 'request', rho: 0.005, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    nowMs,
  );
  const rows = Array.from({ length: 1000 }, () => ({ model: 'm', task: 't', success: i === 0, latency_s: 20 }));
  const { vector } = accumulate(config.layout, rows);
  for (const router of fleet.routers.slice(0, participants))
    router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, vector.slice(), nowMs));
  runCommittee(fleet.coordinator, fleet.members, nowMs + 1000);
  return { cluster: config.cluster, transcript: fleet.coordinator.transcript(key) };
});

type Overrides = Record<number, Transcript | SecaggError['code']>;

function createSource(warnings: string[], overrides: Overrides = {}): ResultSource {
  return {
    client: {
      transcript: (_, round) => {
        const response = overrides[round] ?? rounds[round - 1].transcript;
        return typeof response === 'string'
          ? Promise.reject(new SecaggError(response, response))
          : Promise.resolve(response);
      },
      evidenceList: jest.fn(),
      evidence: jest.fn(),
      regressions: () => Promise.resolve({ rounds: [1, 3] } as FleetRegressions),
    },
    cluster: rounds[0].cluster,
    findKey: () => fleet.authority.publicKey,
    warn: (text) => void warnings.push(text),
  };
}

async function fetchLatest(count: number, overrides: Overrides = {}) {
  const warnings: string[] = [];
  const results = await fetchResults(createSource(warnings, overrides), 3, count);
  return { ...serveResult(results[0], results), warnings };
}

it('pools the published rounds, and names an aborted one', async () => {
  expect(await fetchLatest(2)).toMatchObject({
    signal: {
      reward_signals: { 'm:t': { total_samples: expect.closeTo(8000, -3), success_rate: expect.closeTo(0.5, 1) } },
    },
    pooled: { rounds: [3, 1] },
    warnings: ['round 2 was aborted: insufficient_participants'],
  });
});

it('passes over a round in progress', async () => {
  expect((await fetchLatest(1, { 3: 'no_decision' })).pooled?.rounds).toEqual([1]);
});

it('continues after the numbers that a restore skipped', async () => {
  expect((await fetchLatest(2, { 2: 'no_round' })).pooled?.rounds).toEqual([3, 1]);
});

it('reports that earlier transcripts have expired', async () => {
  expect((await fetchLatest(5, { 2: 'not_found' })).warnings).toEqual([
    'the transcripts up to round 2 have expired',
    'found 1 of the 5 requested rounds',
  ]);
});

it('rejects a transcript that is served for two rounds', async () => {
  await expect(fetchLatest(2, { 2: rounds[2].transcript })).rejects.toMatchObject({ code: 'wrong_config' });
});

describe('with --week', () => {
  async function readCsv(
    round: number,
    format: { week: true } | { rounds: number },
  ): Promise<Record<string, string>[]> {
    const { text = '' } = await showResult(createSource([]), round, { ...format, csv: true });
    const [headings, ...rows] = text.split('\n').map((line) => line.split(','));
    return rows.map((cells) => Object.fromEntries(headings.map((heading, i) => [heading, cells[i]])));
  }

  it('omits the rounds from a week before the latest one', async () => {
    const warnings: string[] = [];
    const results = await fetchResults(createSource(warnings), 4, 'week');
    expect([results.map(({ evidence }) => evidence.round), warnings]).toEqual([[4, 3], []]);
  });

  it('exports one pooled row for each pair', async () => {
    const rows = await readCsv(3, { week: true });
    expect(rows).toMatchObject([
      { round: '3', pooled_rounds: '2', first_round: '1', first_time: new Date(START_MS + 1000).toISOString() },
    ]);
    expect(Number(rows[0].counted_requests)).toBeCloseTo(8000, -3);
  });

  it('differs from --rounds, whose CSV lists single rounds', async () => {
    const rows = await readCsv(4, { rounds: 7 });
    expect(rows.map(({ round }) => round)).toEqual(['1', '3', '4']);
    expect(rows[0]).not.toHaveProperty('pooled_rounds');
  });

  it('rejects --rounds', () => {
    expect(() => checkResultFormat({ week: true, rounds: 7 })).toThrow('--week cannot be combined with --rounds');
  });
});
