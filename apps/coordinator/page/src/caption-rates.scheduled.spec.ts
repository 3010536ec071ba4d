/**
 * Measures how often the captions of a history claim or miss a change, with the recommended fleet's encoding and noise
 * (tools/studies/estimates.md, "Captions"). If `TEST_RECORDED` names a directory with recordings, it also prints the
 * rates for those.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { findChanges, writeCaption } from '@secagg/dashboard/history/caption';
import { listSeries } from '@secagg/dashboard/history/series';
import { createRoundSimulator, type Traffic } from '@secagg/fixtures/uneven-rounds';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, hashSeed, shuffle, uniform } from '@secagg/test-support/random';
import { parse } from 'csv-parse/sync';

jest.setTimeout(3_600_000);

const ROUND_MS = DAY_MS / 4;
const MONTH = 120;
/** The relative traffic of the routers, and of the four rounds of a day. */
const ROUTER_LOADS = [3, 1, 1, 0.8, 0.6, 0.6];
const HOUR_LOADS = [0.4, 1, 1.6, 1];
/** The requests of an average router in an average round. */
const [BUSY, QUIET] = [450, 110];

type Source = (router: number, round: number) => Traffic;
/** Draws one pair's traffic. Rounds are numbered from 1. */
type Scenario = (random: () => number) => Source;

const generate =
  (requests: number, rounds = MONTH): Scenario =>
  (random) => {
    const gaussian = gaussianFrom(random);
    const [latency, cost, offset] = [0.5 * 30 ** random(), 2e-7 * 100 ** random(), Math.floor(4 * random())];
    const [success, quality] = [0.93 + 0.055 * random(), 0.65 + 0.3 * random()];
    const days = Array.from({ length: rounds / 4 + 2 }, () => ({
      success: success + 0.005 * gaussian(),
      quality: quality + 0.01 * gaussian(),
      latency: latency * Math.exp(0.1 * gaussian()),
      cost: cost * Math.exp(0.1 * gaussian()),
    }));
    return (router, round) => ({
      ...days[(round + offset) >> 2],
      requests: requests * ROUTER_LOADS[router] * HOUR_LOADS[(round + offset) % 4],
      scored: 0.2,
      priced: 1,
    });
  };

/** Returns the charts whose captions claim a change, with the times of their changes. */
async function readClaims(seed: string, source: Source, rounds: number) {
  const simulated = createRoundSimulator(seed, { input: 'requests' })(rounds, (router, task, round) => ({
    ...source(router, round),
    ...(task > 0 && { requests: 0 }),
  }));
  const history = await buildPairHistory('m:chat', simulated, new AbortController().signal);
  const charts = listSeries(history, []);
  expect(charts.length).toBeGreaterThan(0);
  return charts
    .filter((series) => /Fell|Rose/.test(writeCaption(series, { alarms: [], members: undefined, isGrouped: false })))
    .map((series) => ({ column: series.column, levels: findChanges(series).levels }));
}

async function measure(name: string, runs: number, run: (seed: string, random: () => number) => Promise<boolean>) {
  let count = 0;
  for (let i = 0; i < runs; i++) count += Number(await run(`${name}/${i}`, uniform(hashSeed(`traffic/${name}/${i}`))));
  process.stdout.write(`${name}: ${count} of ${runs}\n`);
  return count / runs;
}

async function measureClaims(name: string, scenario: Scenario, runs: number, rounds = MONTH): Promise<number> {
  const counts: Record<string, number> = {};
  const share = await measure(`${name}, rows that claim a change`, runs, async (seed, random) => {
    const claims = await readClaims(seed, scenario(random), rounds);
    for (const { column } of claims) counts[column] = (counts[column] ?? 0) + 1;
    return claims.length > 0;
  });
  process.stdout.write(`  by chart: ${JSON.stringify(counts)}\n`);
  return share;
}

const CHANGES = {
  'halved price': { column: 'cost_efficiency', sign: -1, apply: ({ cost }: Traffic) => ({ cost: cost / 2 }) },
  'doubled latency': { column: 'latency_p50', sign: 1, apply: ({ latency }: Traffic) => ({ latency: 2 * latency }) },
  'quality loss': { column: 'quality_score', sign: -1, apply: ({ quality }: Traffic) => ({ quality: quality - 0.1 }) },
};

/** Plants a change, and reads the caption `days` later. A loss of quality counts whatever its date. */
function measureFound(name: string, scenario: Scenario, change: keyof typeof CHANGES, days: number, limit = MONTH) {
  const { column, sign, apply } = CHANGES[change];
  return measure(`${name}, ${change} found within ${days} days`, 200, async (seed, random) => {
    const source = scenario(random);
    const lastUnchanged = 28 + Math.floor(random() * (limit - 28 - 4 * days + 1));
    const changed: Source = (router, round) => {
      const traffic = source(router, round);
      return round > lastUnchanged ? { ...traffic, ...apply(traffic) } : traffic;
    };
    const claims = await readClaims(seed, changed, lastUnchanged + 4 * days);
    const { levels = [] } = claims.find((claim) => claim.column === column) ?? {};
    const toleranceMs = change === 'quality loss' ? Infinity : DAY_MS;
    return levels.some(
      ({ value, first }, i) =>
        i > 0 &&
        Math.sign(value - levels[i - 1].value) === sign &&
        Math.abs(first.fromMs - (lastUnchanged + 1) * ROUND_MS) <= toleranceMs,
    );
  });
}

describe('in generated months', () => {
  it.each([1500, BUSY, 200, QUIET])('claims no change with %i requests per router and round', async (requests) =>
    expect(await measureClaims(`${requests} requests`, generate(requests), 300)).toBeLessThanOrEqual(0.01),
  );

  it('rarely claims a change in an unchanged year', async () =>
    expect(await measureClaims('a year', generate(BUSY, 1460), 60, 1460)).toBeLessThanOrEqual(0.05));

  it.each(['halved price', 'doubled latency'] as const)('finds and dates a %s within three days', async (change) =>
    expect(await measureFound('busy', generate(BUSY), change, 3)).toBeGreaterThanOrEqual(0.95),
  );

  it('finds most losses of ten points of quality within a week', async () => {
    await measureFound('busy', generate(BUSY), 'quality loss', 3);
    await measureFound('quiet', generate(QUIET), 'quality loss', 7);
    await measureFound('200 requests', generate(200), 'quality loss', 7);
    expect(await measureFound('busy', generate(BUSY), 'quality loss', 7)).toBeGreaterThan(0.5);
  });
});

const directory = process.env.TEST_RECORDED;
type Row = Record<string, string>;

function readGroups(file: string, getKey: (row: Row) => string): Row[][] {
  const groups = new Map<string, Row[]>();
  for (const row of parse<Row>(readFileSync(join(directory ?? '', file)), { columns: true }))
    if (!groups.get(getKey(row))?.push(row)) groups.set(getKey(row), [row]);
  return [...groups.values()];
}

const pick = <T>(items: readonly T[], random: () => number): T => items[Math.floor(random() * items.length)];

/** A busy pair's requests are drawn from up to 200 recorded ones. */
function replayRequests(): Scenario {
  const pairs = readGroups('latencies.csv', ({ model, task }) => `${model}:${task}`);
  const split = (values: readonly number[]) => {
    const sorted = values.filter((value) => value > 0 && value < Infinity).sort((a, b) => a - b);
    const median = sorted[sorted.length >> 1];
    return sorted.length > 0 ? { median, factors: sorted.map((value) => value / median) } : undefined;
  };
  return (random) => {
    const rows = shuffle([...pick(pairs, random)], random).slice(0, 200);
    const latency = split(rows.map((row) => Number(row.latency_s)));
    const cost = split(
      rows.map((row) => Number(row.cost_usd) / (Number(row.context_tokens) + Number(row.generated_tokens))),
    );
    const source = generate(BUSY)(random);
    const usual = source(0, 1);
    return (router, round) => {
      const traffic = source(router, round);
      return {
        ...traffic,
        latency: (traffic.latency * (latency?.median ?? usual.latency)) / usual.latency,
        cost: (traffic.cost * (cost?.median ?? usual.cost)) / usual.cost,
        factors: { latency: latency?.factors, cost: cost?.factors },
      };
    };
  };
}

const CLIENT_ROUNDS = 56;

/** Six recorded clients use one model. A request takes 0.5 s, plus a second for 50 tokens. */
function replayClients(): Scenario {
  const clients = readGroups('clients.csv', ({ model, client }) => `${model}/${client}`).filter(
    (rows) => rows.filter(({ requests }) => Number(requests) > 0).length >= CLIENT_ROUNDS / 2,
  );
  return (random) => {
    const members = shuffle([...clients], random);
    const source = generate(BUSY)(random);
    return (router, round) => {
      const row = members[router].find((entry) => Number(entry.round) === round - 1);
      const latency = 0.5 + Number(row?.mean_output_tokens ?? 0) / 50;
      return { ...source(router, round), requests: Number(row?.requests ?? 0), latency };
    };
  };
}

/** A busy pair has the success rates of 30 days of one recorded model, including its real outages. */
function replayUptime(): Scenario {
  const [rounds] = readGroups('uptime.csv', () => '');
  return (random) => {
    const model = pick(Object.keys(rounds[0]).slice(1), random);
    const first = Math.floor(random() * (rounds.length - MONTH));
    const source = generate(BUSY)(random);
    return (router, round) => {
      const rate = rounds[first + round - 1][model];
      return { ...source(router, round), ...(rate === '' ? { requests: 0 } : { success: Number(rate) }) };
    };
  };
}

if (directory !== undefined)
  it.each([
    ['recorded requests', replayRequests, MONTH],
    ['recorded clients', replayClients, CLIENT_ROUNDS],
    ['recorded uptime', replayUptime, MONTH],
  ] as const)('finds most halved prices with %s', async (name, replay, rounds) => {
    const scenario = replay();
    await measureClaims(name, scenario, 200, rounds);
    await measureFound(name, scenario, 'doubled latency', 3, rounds);
    await measureFound(name, scenario, 'quality loss', 7, rounds);
    expect(await measureFound(name, scenario, 'halved price', 3, rounds)).toBeGreaterThan(0.5);
  });
