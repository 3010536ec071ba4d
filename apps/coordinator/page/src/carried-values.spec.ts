/** Builds the table and the charts from the simulated rounds of a fleet that carries totals. */
import { type Trends } from '@secagg/coordinator-api/coordinator/replies';
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { writeCaption } from '@secagg/dashboard/history/caption';
import { buildChart } from '@secagg/dashboard/history/charts';
import { describeStep, listSeries } from '@secagg/dashboard/history/series';
import { listFleetRows } from '@secagg/dashboard/models/fleet-rows';
import { addOlderValues } from '@secagg/dashboard/models/older-values';
import { describeGaps } from '@secagg/dashboard/models/table-notes';
import { formatDate } from '@secagg/dashboard/parts/format';
import { listSeries as listTrends } from '@secagg/dashboard/parts/measures';
import { FIRST_DAY_MS } from '@secagg/fixtures/carrying-rounds';
import { simulateSmallFleet } from '@secagg/fixtures/small-fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';

const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;
const rounds = simulateSmallFleet(45);
const formatDay = (day: number): string => formatDate(FIRST_DAY_MS + day * DAY_MS, 'short');
const formatDays = (first: number, last: number): string => `${formatDay(first - 1)} to ${formatDay(last)}`;

describe("in the week's table", () => {
  const result = addOlderValues(serveSignal(stored, rounds.slice(0, 7)), serveSignal(stored, rounds).pooled?.older);
  const rows = listFleetRows({ report: undefined, result });

  it.each([
    ['daily', undefined, undefined],
    ['weekly-scores', undefined, formatDays(36, 42)],
    ['weekly', formatDays(36, 42), formatDays(8, 35)],
    ['monthly', formatDays(8, 35), undefined],
  ])('dates the carried and the older values of the model %s', (model, dates, qualityDates) => {
    const row = rows.find(({ name }) => name === model);
    expect(row?.cells.success_rate?.interval?.value).toBeCloseTo(0.95, 1);
    expect([row?.coverage, row?.cells.quality_score?.dates]).toEqual([dates, qualityDates]);
  });

  it('names only the models without any value as not decrypted', () => {
    expect(describeGaps(rows, undefined, result)).toMatch(/had enough requests: unused, 4 tasks/);
    expect(describeGaps(rows, undefined, result)).not.toContain('quality');
  });

  it('shows no older value unless it is given', () => {
    const shown = listFleetRows({ report: undefined, result: addOlderValues(serveSignal(stored, rounds.slice(0, 8))) });
    expect(shown.map(({ name }) => name)).not.toContain('monthly');
  });
});

describe('in a history', () => {
  const context = { alarms: [], members: undefined, isGrouped: false };
  const listCharts = async (model: string, from = rounds) =>
    listSeries(await buildPairHistory(`${model}:chat`, from, new AbortController().signal), []);

  it('draws a span as a level line, with ascending positions', async () => {
    const [series] = (await listCharts('monthly')).filter(({ column }) => column === 'success_rate');
    const { positions, lines } = buildChart(series, []);
    const drawn = positions.filter((_, i) => lines[0].values[i] !== null);
    expect([describeStep(series), (1000 * (drawn[1] - drawn[0])) / DAY_MS]).toEqual(['span', expect.closeTo(28)]);
    expect(positions).toEqual([...new Set(positions)].sort((a, b) => a - b));
  });

  it.each(['weekly', 'weekly-scores', 'monthly'])('finds no change in the unchanged model %s', async (model) => {
    const captions = (await listCharts(model)).map((series) => writeCaption(series, context));
    expect(captions.join(' ')).not.toMatch(/Fell|Rose/);
  });

  it('allows a span the same variation as a single round', () => {
    const points = [220, 160].map((value, week) => ({
      fromMs: 7 * week * DAY_MS,
      toMs: (7 * week + 6) * DAY_MS,
      shown: { value, low: 0.6 * value, high: 1.8 * value },
      error: 0.06 * value,
      isCarried: true,
    }));
    const series = { column: 'speed_p50', title: '', factor: 1, step: 'week', points } as const;
    expect(writeCaption(series, context)).toContain('no clear change');
  });

  it('dates a real change within the two spans that adjoin it', async () => {
    const changed = simulateSmallFleet(45, { change: (round) => (round > 21 ? { success: 0.5 } : {}) });
    const [series] = (await listCharts('weekly', changed)).filter(({ column }) => column === 'success_rate');
    expect(writeCaption(series, context)).toContain(`between ${formatDay(15)} and ${formatDay(28)}.`);
  });
});

it('extends a carried value of a trend over its span', () => {
  const trends: Trends = {
    cluster: 'c',
    measure: 'quality_score',
    rounds: [4, 5, 7, 8].map((round) => ({ round, at: '' })),
    keys: { 'm:t': [null, null, [0.8, 0], null] },
    carried_from: { 'm:t': [null, null, 5, null] },
  };
  expect(listTrends(trends)[0].series.map((point) => point?.value)).toEqual([undefined, 0.8, 0.8, undefined]);
});
