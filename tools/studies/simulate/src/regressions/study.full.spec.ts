import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { getWinChance, JUDGES, simulateJudgement } from '@secagg/sandbox/compare/simulated-judge';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { tabulateOutcomes } from '@secagg/sandbox/regressions/traffic';
import { getMean } from '@secagg/sandbox/statistics';
import { parseRegressionOptions, runRegressions } from './command';
import { measureRegressions } from './study';

const { models, traffic } = generateWorkload(uniform(1), 400);
const directory = mkdtempSync(join(tmpdir(), 'secagg-regressions-'));
const output = join(directory, 'result.json');

beforeAll(() => {
  // Without a source, every gateway has the same mix of prompts.
  const lines = traffic.map(({ correct }) => JSON.stringify({ correct }));
  writeFileSync(join(directory, 'models.json'), JSON.stringify(models.map(({ name }) => ({ model: name }))));
  writeFileSync(join(directory, 'open.jsonl.gz'), gzipSync(lines.join('\n')));
});
beforeEach(() => void jest.spyOn(console, 'log').mockImplementation());
afterEach(() => jest.restoreAllMocks());
afterAll(() => rmSync(directory, { recursive: true }));

const run = (options: string): number =>
  runRegressions(parseRegressionOptions(['--data', directory, '--json', output, ...options.split(' ')]));

function measure(options: string): Record<string, number> {
  expect(run(options)).toBe(0);
  return JSON.parse(readFileSync(output, 'utf8'));
}

it('detects the estimated loss in most runs, with few false alarms', () => {
  const loss = measure('--routers 40 --seeds 1').planned_detectable_loss;
  const result = measure(`--routers 40 --watched 2 --loss ${loss} --seeds 60`);
  expect(result.within_7_days).toBeGreaterThan(0.65);
  expect(result.within_7_days).toBeLessThan(0.95);
  expect(result.start_error_rounds).toBeLessThan(1.5);
  expect(result.start_error_7_rounds_later).toBeLessThan(1);
  // With 300 seeds, the ratio is 0.86.
  expect(result.reported_detectable_loss / loss).toBeGreaterThan(0.8);
  expect(result.reported_detectable_loss / loss).toBeLessThan(1.15);
  expect(result.false_alarms_28_days).toBeLessThan(0.08);
});

it('raises few false alarms if models specialise and the prompts change', () => {
  const outcomes = tabulateOutcomes(
    models.map(({ name }) => name),
    traffic,
  );
  const result = measureRegressions(outcomes, { routers: 40, watched: 2, loss: 5, seeds: 60 });
  expect(result.false_alarms_28_days).toBeLessThan(0.08);
});

it('rarely detects five points with one gateway', () => {
  expect(measure('--routers 1 --loss 5 --seeds 20').within_7_days).toBeLessThan(0.2);
});

it('detects a loss from signals alone', () => {
  expect(measure('--watched 0 --loss 10 --seeds 1')).toMatchObject({ within_7_days: 1, false_alarms_28_days: 0 });
});

it.each(['--watched 1', '--watched 7', '--routers 4'])('rejects %s', (options) => {
  const error = jest.spyOn(console, 'error').mockImplementation();
  expect(run(options)).toBe(2);
  expect(error).toHaveBeenCalledWith(expect.stringContaining(options.split(' ')[0]));
});

it.each([
  [1, 0],
  [0, 1],
  [0, 0],
])('computes the chance of a win for correctness %i against %i', (own, rival) => {
  const random = uniform(1);
  const wins = Array.from(
    { length: 20_000 },
    () => simulateJudgement(JUDGES.useful, rival > 0, own > 0, random) === 'win',
  );
  expect(getWinChance(JUDGES.useful, own, rival)).toBeCloseTo(getMean(wins.map(Number)), 1.7);
});

describe('with recorded data', () => {
  function writeRecordings(outage: string): void {
    const rounds = [...Array(64).keys()];
    const uptime = rounds.map((round) => `${round},0.99,${round === 41 ? outage : 0.99}`);
    writeFileSync(join(directory, 'uptime.csv'), ['\ufeffround,a,b', ...uptime].join('\r\n'));
    const header = 'model,client,round,requests,mean_output_tokens,sd_output_tokens';
    writeFileSync(
      join(directory, 'clients.csv'),
      [header, ...rounds.map((round) => `m,0,${round},900,100,50`)].join('\n'),
    );
  }

  it.each(['', ' --every-six-hours'])('reports only the outage and the doubling%s', (option) => {
    writeRecordings('0.6');
    expect(measure(`--recorded ${directory} --seeds 1${option}`)).toMatchObject({
      outages: 1,
      outages_reported: 1,
      spurious_success_alarms: 0,
      false_latency_alarms_per_month: 0,
      later_doublings_within_2_days: 1,
    });
  });

  it('names the cell of an invalid rate', () => {
    const error = jest.spyOn(console, 'error').mockImplementation();
    writeRecordings('60%');
    expect(run(`--recorded ${directory}`)).toBe(2);
    expect(error).toHaveBeenCalledWith(expect.stringContaining('row 42, column b'));
  });
});
