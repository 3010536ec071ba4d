import { type UsageReport } from '@secagg/client';
import { formatPoints, formatTitle, selectForecasts, summarise } from './savings-summary';

const createQuality = (gain: number, sd: number, needed = 0, measured = true) => ({
  ...{ requests: 1000, chosen: 0.75 + gain, default: 0.75, difference_sd: sd },
  ...{ measured, scores_needed: needed },
});
const createCost = (usd: number, defaultUsd = 100) => ({ requests: 1000, chosen_usd: usd, default_usd: defaultUsd });

it.each<[string, Partial<UsageReport>, string]>([
  [
    'a clear gain',
    { cost: createCost(190), quality: createQuality(0.05, 0.01) },
    'Routing has cost $90.00 more than your default model (1.9 times as much), with better answers (+5.0 ± 2.0 points).',
  ],
  [
    'a clear loss',
    { cost: createCost(40), quality: createQuality(-0.05, 0.01) },
    'Routing has saved $60.00 (60% of the bill), with worse answers (−5.0 ± 2.0 points).',
  ],
  [
    'a narrow interval around zero',
    { cost: createCost(100), quality: createQuality(0.001, 0.005) },
    'Routing has cost the same as your default model, with no measurable change in quality (+0.1 ± 1.0 points).',
  ],
  ['a wide interval around zero', { quality: createQuality(0.05, 0.04, 2345) }, 'too early to tell'],
  ['too few scores', { quality: createQuality(0, 0.5, 1987, false) }, 'about 2,000 more scores'],
  ['an unmeasured default model', { cost: { ...createCost(0, 0), requests: 0 } }, 'cost of routing is not known'],
  [
    'a preview without bills',
    { cost: { ...createCost(100), unbilled_usd: 100 }, preview: { cost_ratio: 0.3, quality: null } },
    'cost of routing is not known',
  ],
  ['predictions without bills', { cost: { ...createCost(100), unbilled_usd: 100 } }, 'cost of routing is not known'],
  ['no scores', { quality: null }, 'no answers have been scored'],
  ['a free default model', { cost: createCost(3, 0) }, 'cost $3.00 more than your default model, '],
  [
    'a comparison that omits most requests',
    { requests: 10_000, cost: createCost(100) },
    'On the 10% of requests that can be compared, routing has cost the same',
  ],
  [
    'a preview',
    { cost: createCost(101), preview: { cost_ratio: 0.3, quality: createQuality(0.05, 0.01) } },
    'Routing would have saved $70.00 (70% of the bill), with better answers',
  ],
])('summarises %s', (_, fields, sentence) => {
  const report = { requests: 1000, cost: null, quality: null, ...fields } as UsageReport;
  expect(summarise(report).replaceAll('\u00a0', ' ')).toContain(sentence);
});

it.each([
  [-0.081, 0.231, 0],
  [0.01, 0.02, 1],
  [0.2, 0.04, 1],
])('for a gain of %d with deviation %d, shows %d forecasts', (gain, sd, count) => {
  const forecasts = [{ max_cost_ratio: null, cost_ratio: 3, gain, gain_sd: sd }];
  expect(selectForecasts({ requests: 1000, cost: createCost(100), forecasts } as UsageReport)).toHaveLength(count);
});

it.each([
  [undefined, 'model'],
  [['a'], 'model, a'],
  [['a', 'b', 'c'], 'models, a and 2 others'],
])('names the default models %j', (models, ending) => {
  expect(formatTitle(models)).toBe(`Compared with your default ${ending}`);
});

it('gives no sign to a difference that rounds to zero', () =>
  expect(formatPoints(-0.0004, 0.01)).toBe('0.0\u00a0±\u00a02.0'));
