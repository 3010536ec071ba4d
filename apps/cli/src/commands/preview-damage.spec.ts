import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { formatLog, type GeneratedCall, generateCalls } from '@secagg/sandbox/generated-log';
import { json, secagg } from '../../test/support/secagg';
import { type Preview } from '../preview/report';

jest.setTimeout(120_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-preview-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const CALLS = [...generateCalls({ seed: 2, calls: 1000, days: 2, models: { m: 1 }, tasks: { t: 1 }, scoredShare: 0 })];

function save(name: string, calls: readonly GeneratedCall[]): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, [...formatLog(calls)].join(''));
  return path;
}

const preview = async (path: string): Promise<Preview> => (await json('preview', path, '--json')) as unknown as Preview;

let clean: Preview;
beforeAll(async () => {
  clean = await preview(save('clean.csv', CALLS));
});

it('reads a directory as the log of one router', async () => {
  for (const part of [0, 1, 2, 3]) save(`parts/${part}.csv`, CALLS.slice(250 * part, 250 * (part + 1)));
  expect(await preview(join(directory, 'parts'))).toEqual({ ...clean, files: [expect.anything()] });
});

it('ignores a call with a wrong date, and names that date', async () => {
  const report = await preview(save('stray.csv', [...CALLS, { ...CALLS[0], timestamp: '2031-03-04' }]));
  expect([report.pairs, report.files[0].outside_week]).toEqual([clean.pairs, clean.files[0].outside_week + 1]);
  expect(report.notices).toContainEqual(expect.stringContaining('2031-03-04'));
});

describe('when only failures are rejected', () => {
  const calls = CALLS.map((call) => (call.success ? call : { ...call, latency_s: -1 }));

  it('withholds the success rate, and names the cause', async () => {
    const { pairs, notices } = await preview(save('biased.csv', calls));
    const { values, missing } = pairs.find(({ key }) => key === 'm:t')!;
    expect([values.success_rate, missing[0]]).toEqual([{}, expect.objectContaining({ reason: 'unknown' })]);
    expect(values.avg_latency?.true).toBeGreaterThan(0);
    expect(notices).toContainEqual(expect.stringMatching(/withheld, because the rejected rows .* from 100.0% to 9/));
  });

  it('omits the rate from the table and from the CSV', async () => {
    const path = save('biased.csv', calls);
    expect((await secagg('preview', path)).out).toMatch(/^m:t +[\d,]+ ±\d+ +- .*\n +true +\d+ +- /m);
    const [headings, ...rows] = (await secagg('preview', path, '--csv')).out.split('\n').map((line) => line.split(','));
    const cells = rows.find(([, task]) => task === '"t"')?.filter((_, i) => headings[i].includes('success'));
    expect(cells).toEqual(['', '', '', '']);
  });
});
