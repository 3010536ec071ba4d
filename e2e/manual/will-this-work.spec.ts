/** Runs the commands of docs/guide/will-this-work.md, and compares the stated sizes with those of the default fleet. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { LOG_START_MS } from '@secagg/sandbox/generated-log';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { readGuideCommands } from '@secagg/testbed/guide';
import { type Preview } from '../../apps/cli/src/preview/report';
import { json } from '../../apps/cli/test/support/secagg';

jest.setTimeout(300_000);

const ROUTERS = 6;
const workspace = resolve(__dirname, '../..');
const page = readFileSync(join(workspace, 'docs/guide/will-this-work.md'), 'utf8');
const directory = mkdtempSync(join(tmpdir(), 'secagg-traffic-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const readArguments = (heading: string): string[] =>
  readGuideCommands('will-this-work', heading)[0]
    .split(' ')
    .slice(1)
    .map((word) => word.replace('node_modules/secagg', workspace));

/** Returns the sentences of `fleet init` about the values that a round needs, followed by those about the limits. */
async function planFleet(...options: string[]): Promise<string> {
  const { minimum, pairs } = await json(...readArguments('How much traffic a value needs'), ...options);
  return [minimum, pairs].join('\n');
}

const preview = async (...args: string[]): Promise<Preview> => (await json(...args, '--json')) as unknown as Preview;

/** Returns the number at the place of `N` in a phrase. */
function readNumber(text: string, phrase: string): number {
  const [before, after] = phrase.split('N').map((part) => RegExp.escape(part));
  const match = new RegExp(`${before}(\\d+(?:[,.]\\d+)*)${after}`).exec(text);
  if (!match) throw new Error(`the text does not contain "${phrase}"`);
  return Number(match[1].replaceAll(',', ''));
}

/** Returns the daily, weekly and four-weekly rows of the table with this first header. */
function readDailyRates(header: string): number[] {
  const table = page.slice(page.indexOf(`| ${header} |`));
  return ['Daily', 'Once a week', 'Once in four weeks'].map((row) => readNumber(table, `| ${row} | N |`));
}

const expectAbout = (stated: number, actual: number): void => expect(stated / actual).toBeCloseTo(1, 1);

/** Saves four weeks of one router's calls, from the whole fleet's daily numbers for each model. */
function saveLog(name: string, models: Record<string, { requests: number; scores: number }>): string {
  const rows = Object.entries(models).flatMap(([model, { requests, scores }]) => {
    const countScores = (calls: number): number => Math.floor((calls * scores) / requests);
    return Array.from({ length: Math.round((28 * requests) / ROUTERS) }, (_, call) => {
      const time = new Date(LOG_START_MS + (call * ROUTERS * DAY_MS) / requests).toISOString();
      return `${time},${model},true,2,${countScores(call + 1) > countScores(call) ? 0.8 : ''}`;
    });
  });
  const path = join(directory, name);
  writeFileSync(path, ['timestamp,model,success,latency_s,quality', ...rows.toSorted()].join('\n'));
  return path;
}

it('previews the sample as a best case', async () => {
  const report = await preview(...readArguments('Check with the preview'));
  expect(report).toMatchObject({ best_case: true, routers: ROUTERS, carries: true });
  expect(report.published_pairs).toBeGreaterThan(0);
});

describe('with several owners', () => {
  let plan: string;
  beforeAll(async () => void (plan = await planFleet()));

  it.each([
    ['a pair needs N requests', 'more than about N requests'],
    ['requests, of which each router supplies at most N', 'each router supplies at most N'],
    ['needs N requests with a price', 'N for cost'],
    ['its speed N', 'N for speed'],
    ['quality needs N scores', 'many values: N for quality'],
    ['scores, of which each router supplies at most N', 'up to N scores per pair'],
    ['Scores that one router counts for a pair in a round | N', 'up to N scores per pair'],
    ['Requests that one router counts for a pair in a round | N', 'may count up to N requests'],
    ['of N requests per pair', 'quota of up to N requests'],
  ])('states "%s" as `fleet init` does', (stated, printed) =>
    expectAbout(readNumber(page, stated), readNumber(plan, printed)),
  );

  it.each([
    [40, 'at least N% of each'],
    [84, 'such as N% with 84 pairs'],
  ])('states the share of requests to score with %i pairs', async (pairs, stated) => {
    const models = Array.from({ length: pairs }, (_, index) => `m${index}`);
    const large = await planFleet('--models', models.slice(1).join());
    const share = readNumber(large, 'up to N scores per pair') / readNumber(large, 'quota of up to N requests');
    expectAbout(readNumber(page, stated), 100 * share);
  });

  it('publishes each value as often as its table states', async () => {
    const [requests, scores] = ['The pair appears', 'Quality appears'].map(readDailyRates);
    // Each rate lies clearly above its row of the table, and the last one clearly below the last row.
    const [requestRates, scoreRates] = [requests, scores].map((rates) => [
      ...rates.map((rate) => 1.3 * rate),
      0.7 * rates[2],
    ]);
    const models = Object.fromEntries([
      ...requestRates.map((rate, row) => [`pair${row}`, { requests: rate, scores: 0 }]),
      ...scoreRates.map((rate, row) => [`quality${row}`, { requests: requestRates[0], scores: rate }]),
    ]);
    const { pairs, minimums } = await preview('preview', saveLog('several.csv', models));
    for (const [row, days] of [1, 7, 28].entries()) {
      expect(Math.abs(requests[row] - Number(minimums.requests?.needed) / days)).toBeLessThan(3);
      expect(Math.abs(scores[row] - Number(minimums.quality?.needed) / days)).toBeLessThan(3);
    }
    // The report pools a week, so it names only the longer spans.
    const listSpans = (prefix: string, value: 'success_rate' | 'quality_score', span: 'requests' | 'scores') =>
      pairs
        .filter(({ model }) => model.startsWith(prefix))
        .map(({ values, spans }) => (values[value]?.published ? (spans[span]?.rounds ?? 7) : 'missing'));
    expect(listSpans('pair', 'success_rate', 'requests')).toEqual([7, 7, 28, 'missing']);
    expect(listSpans('quality', 'quality_score', 'scores')).toEqual([7, 7, 28, 'missing']);
  });
});

it('has exact means above the sizes that docs/reference/measures.md states', async () => {
  const measures = readFileSync(join(workspace, 'docs/reference/measures.md'), 'utf8');
  const sizes = ['needs about N successes', 'needs about N priced'].map((phrase) => readNumber(measures, phrase));
  const rows = sizes
    .flatMap((size) => [0.85 * size, 1.15 * size])
    .flatMap((size, model) =>
      Array.from(
        { length: Math.round(size / ROUTERS) },
        (_, call) => `m${model},true,${2 + (call % 5) / 5},1000,0.003`,
      ),
    );
  const log = join(directory, 'means.csv');
  writeFileSync(log, ['model,success,latency_s,tokens,cost_usd', ...rows].join('\n'));
  const { pairs } = await preview('preview', log, '--covers', '1d');
  const hasUpperEnd = (measure: 'avg_latency' | 'cost_efficiency'): boolean[] =>
    pairs.map(({ values }) => typeof values[measure]?.published?.high === 'number');
  expect(hasUpperEnd('avg_latency')).toEqual([false, true, true, true]);
  expect(hasUpperEnd('cost_efficiency')).toEqual([false, false, false, true]);
});

describe('with one owner', () => {
  it('states the limit on requests', async () =>
    expect(readNumber(await planFleet('--owners', 'one'), 'may count up to N requests')).toBe(
      readNumber(page, '| Up to N |'),
    ));

  it('states the requests that stand out from the noise', async () => {
    const plan = await json('privacy', 'plan', '--epsilon', '0.5', '--owners', 'one');
    expectAbout(readNumber(page, 'It appears with N requests'), Number(plan.withheld_below_requests));
  });

  it('states the scores that a week needs', async () => {
    const log = saveLog('one.csv', { model: { requests: 600, scores: 6 } });
    const { missing_quality: missing } = await preview('preview', log, '--owners', 'one');
    expect(missing?.per).toBe('week');
    expectAbout(readNumber(page, 'if it has N scores'), Number(missing?.scores_needed));
  });
});
