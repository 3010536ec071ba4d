import { type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';
import { describeClearDifference, formatCurrent, listNotes, summarise } from './wording';

const createRound = (round: number) => ({ round, time: new Date(Date.UTC(2026, 0, round)).toISOString() });
const latest = createRound(34);
const regression: Regression = {
  model: 'atlas-pro',
  task: null,
  measure: 'comparison',
  relative_to: null,
  start: createRound(29),
  detected: createRound(30),
  baseline: 0.057,
  change: { value: -0.056, low: -0.082, high: -0.031 },
  stale: false,
  participants_changed: { before: 39, after: 36 },
};
const success = { value: 0.803, low: 0.797, high: 0.809, from: latest, to: latest, rounds: 1 };
const report: RegressionReport = {
  latest: { ...latest, participants: 37 },
  baseline: { complete: true, rounds: 34, required_rounds: 7 },
  regressions: [regression],
  ended: [],
  detectable_loss: { measure: 'comparison', points: 8.2 },
  models: [],
  omitted_models: 0,
  all_models: {
    requests: { value: 1_165_000, low: 1_163_400, high: 1_166_600 },
    measures: [{ measure: 'success', current: success, trend: [], detectable_change: null }],
  },
  unused_rounds: [],
  missing_rounds: 0,
};

it.each([
  ['atlas-pro has become worse', {}],
  ['atlas-pro fell relative to b', { regressions: [{ ...regression, relative_to: 'b' }] }],
  ['2 models have become worse', { regressions: [regression, { ...regression, model: 'b' }] }],
  ['No regression detected', { regressions: [] }],
  ['Too little data to detect a regression', { regressions: [], detectable_loss: null }],
  ['Collecting a baseline', { regressions: [], baseline: { ...report.baseline, complete: false } }],
])('summarises a report as "%s"', (text, changes) => {
  expect(summarise({ ...report, ...changes }).text).toBe(text);
});

it.each([
  ['success', [0.8123, 0.7, 0.93], '81%', '70 to 93, 2 rounds'],
  ['success', [0.9991, 0.9985, 0.9997], '99.91%', '99.85 to 99.97, 2 rounds'],
  ['success', [1, 0.28, 1], '28 to 100%', '2 rounds'],
  ['comparison', [-0.001, -0.04, 0.04], '0%', '-4 to +4, 2 rounds'],
  ['latency', [2.345, 2.1, 2.6], 'at least 2.1', '2 rounds'],
] as const)('rounds %s to the precision of its interval', (measure, [value, low, high], text, detail) => {
  const [series] = report.all_models.measures;
  const current = { ...series.current, value, low, high, rounds: 2 };
  expect(formatCurrent({ ...series, measure, current })).toEqual({ value: text, detail });
});

it('does not describe a lack of data as a recovery', () => {
  const ended = [{ ...regression, end: regression.detected, reason: 'no_data' as const }];
  expect(listNotes({ ...report, ended })[0]).toMatch(/atlas-pro .* could no longer be measured/);
});

it('reports no good news from an outdated report', () => {
  expect(summarise({ ...report, regressions: [] }, true).text).toContain('new regressions are unknown');
  expect(summarise(report, true).text).toBe('atlas-pro has become worse');
});

it('names both measures in which a gateway is lower', () =>
  expect(describeClearDifference(['success_rate', 'quality_score'], 'lower')).toBe(
    'your success and quality are clearly lower',
  ));
