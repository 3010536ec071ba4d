import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runAccuracy } from './command';
import { parseAccuracyOptions } from './options';

const directory = mkdtempSync(join(tmpdir(), 'secagg-uneven-'));
const output = join(directory, 'result.json');

beforeEach(() => void jest.spyOn(console, 'log').mockImplementation());
afterEach(() => jest.restoreAllMocks());
afterAll(() => rmSync(directory, { recursive: true }));

async function measure(...args: string[]): Promise<Record<string, number>> {
  expect(await runAccuracy(parseAccuracyOptions(['--uneven', '--seed', 'spec', '--json', output, ...args]))).toBe(0);
  return JSON.parse(readFileSync(output, 'utf8'));
}

function measureRecorded(volume: number, ...args: string[]): Promise<Record<string, number>> {
  writeFileSync(
    join(directory, 'clients.csv'),
    `model,client,round,requests,mean_output_tokens,sd_output_tokens\nm,0,0,${volume},1,1`,
  );
  writeFileSync(
    join(directory, 'latencies.csv'),
    'model,task,success,context_tokens,generated_tokens,latency_s,cost_usd\nm,t,0,1,1,3,',
  );
  return measure('--recorded', directory, '--repetitions', '1', ...args);
}

it('publishes accurate values for generated traffic', async () => {
  const result = await measure('--repetitions', '20');
  expect(result.pairs_published).toBeGreaterThan(0.75);
  expect(result.pairs_dominated).toBe(0);
  expect(result.quality_published).toBeGreaterThan(0.5);
  expect(result.lone_quality_published).toBeLessThanOrEqual(0.001);
  expect(result.published_speed_error).toBeLessThan(0.06);
  expect(result.attacked_latency_error).toBeLessThan(100);
  expect(result.success_error_points).toBeLessThan(0.5);
  expect(result.latency_error).toBeLessThan(0.06);
  expect(result.interval_coverage).toBeGreaterThan(0.9);
  expect(result.latency_interval_coverage).toBeGreaterThan(result.plain_latency_interval_coverage);
});

it('publishes more quality values with scores beyond the limit', async () => {
  const [extra, plain] = await Array.fromAsync(['250', '0'], (target) =>
    measureRecorded(200_000, '--scores-per-pair', target, '--repetitions', '3'),
  );
  const omitQuality = (result: object) =>
    Object.entries(result).filter(([name]) => !/quality|scores|wall_s/.test(name));
  expect(extra.quality_published).toBeGreaterThan(0.85);
  // Six routers with 2,500 requests each have only 300 scores, which is below the threshold.
  expect(plain.quality_published).toBeLessThan(0.1);
  expect(omitQuality(extra)).toEqual(omitQuality(plain));
});

it('uses only the scores within the quota of each pair', async () => {
  // Each router retains 12,500 requests per pair, which have 25 scores, so further traffic adds none.
  const [busy, scored] = await Array.fromAsync(['0.002', '0.02'], (share) => measureRecorded(1e9, '--scored', share));
  expect([busy.quota, busy.quality_published, scored.quality_published]).toEqual([12_500, 0, 1]);
});

it('covers the true quality if the sampling error is as large as the noise', async () => {
  const result = await measureRecorded(20_000, '--routers', '40', '--scored', '0.2', '--repetitions', '4');
  expect(result.quality_interval_coverage).toBeGreaterThan(0.9);
});

describe('when every router reaches every limit', () => {
  it.each([
    [6, 131],
    [40, 39],
  ])('matches the formulas for %i routers', async (routers, allowance) => {
    const result = await measureRecorded(1e9, '--routers', String(routers));
    // With quotas, a count has 1.6 times the scale of the centred successes, so their noise is that much higher.
    const [requests, forged] = [2500 * routers, 2500 + allowance * (0.8 + 0.29 / 2)];
    expect(result.median_pair_requests).toBe(requests);
    expect(Math.abs(result.noise_allowance_requests - allowance)).toBeLessThan(1);
    const countError = (allowance / 10) * Math.sqrt(routers);
    expect(result.success_error_points / ((100 * Math.hypot(0.8, 0.47) * countError) / requests)).toBeCloseTo(1, 0.5);
    expect(result.attacked_success_error_points / ((97 * forged) / requests)).toBeCloseTo(1, 1.5);
  });
});

it('publishes pairs that one router dominates only without a minimum', async () => {
  const [several, one] = await Array.fromAsync(['several', 'one'], (owners) =>
    measure('--repetitions', '2', '--traffic', '0.2', '--owners', owners),
  );
  expect(several).toMatchObject({ min_routers_per_pair: 3, pairs_dominated: 0 });
  expect(one.pairs_dominated).toBeGreaterThan(0);
  expect(one.lone_quality_published).toBeGreaterThan(0.1);
});

it("states a member's own error by its number of requests", async () => {
  const { own_errors: own, fleet_success_error_points: fleet } = await measureRecorded(1e9);
  // A rate of 97% has a standard deviation of 17.06 points, and the only recorded latency has none.
  expect(own).toContainEqual({ requests: 100, success_error_points: expect.closeTo(1.706, 3), latency_error: 0 });
  expect(fleet).toBeLessThan(0.5);
});

it('counts a withheld latency as an error of 100%', async () => {
  expect(await measureRecorded(1000, '--traffic', '0.001')).toMatchObject({ pairs_published: 0, latency_error: 1 });
});

it.each(['--recorded data', '--uneven --requests 10', '--uneven --routers 5', '--uneven --owners two'])(
  'rejects %s',
  (line) => {
    jest.spyOn(process.stderr, 'write').mockImplementation(() => true);
    expect(() => parseAccuracyOptions(line.split(' '))).toThrow(/--uneven|--owners/);
  },
);
