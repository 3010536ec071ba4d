/** Checks that the study's options reach the simulation. Released scripts rely on them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { parseQualityOptions } from './options';
import { readWorkload } from './read-workload';
import { runStudy } from './study';

const data = mkdtempSync(join(tmpdir(), 'secagg-quality-'));
afterAll(() => rmSync(data, { recursive: true }));

beforeAll(() => {
  const models = ['poor', 'good'].map((model) => ({ model, usd_per_million_in: 1, usd_per_million_out: 1 }));
  const outcome = { input_tokens: 50, correct: [0, 1], output_tokens: [50, 50], cost_usd: [1e-4, 1e-4] };
  const rows = Array.from({ length: 40 }, (_, index) => JSON.stringify({ text: `prompt ${index}`, ...outcome }));
  writeFileSync(join(data, 'models.json'), JSON.stringify(models));
  writeFileSync(join(data, 'open.jsonl.gz'), gzipSync(rows.join('\n')));
});

function run(...args: string[]) {
  const small = '--scenario quality --seed 1 --routers 8 --tracked 1 --rounds 3 --requests 300 --scored 1';
  const options = parseQualityOptions([...small.split(' '), '--data', data, '--default-model', 'poor', ...args]);
  return runStudy(readWorkload(options), { ...options, policies: ['local'] });
}

it('omits the models in --without', () => {
  expect(run('--without', 'good').models.map(({ model }) => model)).toEqual(['poor']);
});

it('learns the wrong model if --wrong-scores inverts every score', () => {
  expect(run().policies.local?.correct).toBeGreaterThan(80);
  expect(run('--wrong-scores', '1').policies.local?.correct).toBeLessThan(20);
});

it('values a correct answer at --answer-usd', () => {
  expect(run('--answer-usd', '0.001').models[1].net).toBeCloseTo(90);
});

it('applies --prefer, --epsilon and --min-participants', () => {
  const { settings } = run('--prefer', 'cost', '--epsilon', '2', '--min-participants', '7');
  expect(settings).toMatchObject({ prefer: 'cost', epsilon: 2, minParticipants: 7 });
});
