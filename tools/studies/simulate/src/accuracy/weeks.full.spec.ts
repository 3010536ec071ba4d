import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { planPolicy } from '@secagg/protocol/internal/policy/plan-policy';
import { UNNAMED_CLUSTER } from '@secagg/protocol/internal/policy/recommend-terms';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { runAccuracy } from './command';
import { parseAccuracyOptions } from './options';
import { planRound } from './recommended-round';
import { type measureWeeks } from './weeks';

const directory = mkdtempSync(join(tmpdir(), 'secagg-weeks-'));
const output = join(directory, 'result.json');

/** Each router's daily requests with `--traffic 10`. A pair needs about 1,000, and a quality 400 scores. */
const MODELS = { busy: 1500, weekly: 50, monthly: 10, lone: 900 };

beforeAll(() => {
  for (let router = 0; router < 6; router++) {
    const calls = Object.entries(MODELS).flatMap(([model, requests]) =>
      Array.from({ length: model === 'lone' && router > 0 ? 0 : (7 * requests) / 10 }, (_, i) => {
        return `${new Date(Date.UTC(2027, 0, 4, 12) + (i % 7) * DAY_MS).toISOString()},${model},chat,true,1`;
      }),
    );
    writeFileSync(join(directory, `${router}.csv`), ['timestamp,model,task,success,latency_s', ...calls].join('\n'));
  }
});
beforeEach(() => void jest.spyOn(console, 'log').mockImplementation());
afterEach(() => jest.restoreAllMocks());
afterAll(() => rmSync(directory, { recursive: true }));

async function measure(line: string, ...args: string[]): Promise<ReturnType<typeof measureWeeks>['rows']> {
  const options = parseAccuracyOptions(['--json', output, ...`--uneven --seed spec ${line}`.split(' '), ...args]);
  expect(await runAccuracy(options)).toBe(0);
  return JSON.parse(readFileSync(output, 'utf8')).rows;
}

it.each([1, 4])('publishes rare pairs only by carrying, with periods of %i days', async (days) => {
  const [plain, carrying] = await measure(`--period-days ${days} --traffic 10 --repetitions 2 --logs`, directory);
  expect(plain.pairs).toBeLessThanOrEqual(days === 1 ? 0.25 : 0.5);
  expect(carrying).toMatchObject({ pairs: 0.75, shared: 0.75, shared_pairs: 1 });
  expect(Math.min(Number(carrying.count_coverage), Number(carrying.success_coverage))).toBeGreaterThan(0.75);
});

it('publishes more quality values of generated traffic by carrying', async () => {
  const [plain, carrying] = await measure('--period-days 4 --traffic 0.05 --repetitions 1');
  expect(carrying.quality).toBeGreaterThan(Number(plain.quality));
  expect(carrying.quality_coverage).toBeGreaterThan(0.85);
});

it('studies the terms of a new fleet', () => {
  const facts = { nowMs: 0, countRouters: () => 6, expectRound: () => ({ routers: 6 }) };
  const [cluster] = planPolicy(undefined, UNNAMED_CLUSTER, { owners: 'several', models: ['m'] }, facts).terms.clusters;
  const signed = cluster.layout as SignedLayout;
  const { layout } = planRound(['m'], 'several', 6, unsafeSeededRandom('terms'));
  expect([layout.fields, layout.pair_minimum]).toEqual([buildSignedFields(signed), signed.pairs?.minimum]);
});

it.each(['--period-days 1', '--uneven --logs d', '--uneven --period-days 1 --logs d --routers 7'])(
  'rejects %s',
  (line) => {
    jest.spyOn(process.stderr, 'write').mockImplementation(() => true);
    expect(() => parseAccuracyOptions(line.split(' '))).toThrow(/--period-days/);
  },
);
