import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { json, secagg } from '../../test/support/secagg';
import { type Preview, type PreviewedPair } from '../preview/report';

jest.setTimeout(120_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-carry-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const MONDAY_MS = Date.UTC(2026, 0, 5);
/** One router's calls on a weekday. Six such routers open a pair with about 180 calls each, and a quality with 70. */
const CALLS = { busy: 300, weekly: 60, monthly: 15, never: 2 };

/** The weekend has a tenth of the calls, and only `busy` has scores. Calls fail only before the last week. */
function saveLog(days: number): string {
  const rows = Array.from({ length: days }, (_, day) =>
    Object.entries(CALLS).flatMap(([model, calls]) =>
      Array.from({ length: Math.ceil(day % 7 > 4 ? calls / 10 : calls) }, (_, i, count = calls) => {
        const time = new Date(MONDAY_MS + (day + (i + 0.5) / (day % 7 > 4 ? count / 10 + 1 : count)) * DAY_MS);
        const quality = model === 'busy' && i % 10 === 0 ? 1 : '';
        return [time.toISOString(), model, 'general', day >= days - 7, 1, quality].join();
      }),
    ),
  );
  const last = `${new Date(MONDAY_MS + days * DAY_MS - 1).toISOString()},never,general,true,1,`;
  const path = join(directory, `${days}.csv`);
  writeFileSync(path, ['timestamp,model,task,success,latency_s,quality', ...rows.flat(), last].join('\n'));
  return path;
}

const preview = async (path: string) => (await json('preview', path, '--json')) as unknown as Preview;
const findPair = ({ pairs }: Preview, model: string) => pairs.find((pair) => pair.model === model) as PreviewedPair;

describe('with a week of logs that ends on a quiet Sunday', () => {
  let path: string;
  let report: Preview;
  beforeAll(async () => (report = await preview((path = saveLog(7)))));

  it('publishes the pairs that a week or four weeks open', () => {
    const published = report.pairs.filter((pair) => pair.is_published).map(({ model }) => model);
    expect(published).toEqual(['busy', 'monthly', 'weekly']);
  });

  it('tries the quality in the round after Wednesday', () =>
    expect(findPair(report, 'busy').values.quality_score?.published?.value).toBeGreaterThan(0.8));

  it('counts the week of a carried pair once', () => {
    const { open_rounds: open, spans, values } = findPair(report, 'weekly');
    expect([open, spans, values.total_samples?.true]).toEqual([7, {}, 6 * (5 * 60 + 2 * 6)]);
    expect(Math.abs(Number(values.total_samples?.published?.value) - 1872)).toBeLessThan(150);
  });

  it('labels four weeks as extrapolated', async () => {
    const { spans, values } = findPair(report, 'monthly');
    expect([spans.requests, values.total_samples?.true]).toEqual([{ rounds: 28, is_extrapolated: true }, 4 * 6 * 79]);
    expect((await secagg('preview', path)).out).toMatch(/Extrapolated: [^]*true \(28 days\*\)/);
  });
});

describe('with four weeks of logs', () => {
  let report: Preview;
  beforeAll(async () => (report = await preview(saveLog(28))));

  it('extrapolates nothing', () => {
    expect(findPair(report, 'monthly').spans.requests).toEqual({ rounds: 28, is_extrapolated: false });
    expect(report.notices.join()).not.toContain('Extrapolated');
  });

  it.each([
    ['weekly', 1],
    ['monthly', 0.25],
  ])('uses the calls of its own span for %s', (model, rate) => {
    const { true: truth, published } = findPair(report, model).values.success_rate ?? {};
    expect(truth).toBeCloseTo(rate, 2);
    expect(Math.abs(Number(published?.value) - rate)).toBeLessThan(0.1);
  });
});
