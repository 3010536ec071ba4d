import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { describeDetection, describeModelLimits } from './describe-limits';

/** Every measure has the current value 2, so a latency's limit of 3 is 150%. */
const createModel = (model: string, limits: Record<string, number | null>) => ({
  model,
  measures: Object.entries(limits).map(([measure, detectable_change]) => ({
    measure,
    current: { value: 2 },
    detectable_change,
  })),
});
const createReport = (models: object[], measure = 'success'): RegressionReport =>
  ({
    baseline: { complete: true },
    latest: { participants: 40 },
    detectable_loss: { measure, points: 4.1 },
    models,
    regressions: [] as object[],
  }) as RegressionReport;

const report = createReport([
  createModel('busy', { success: 0.01, quality: 0.05, latency: 1.8 }),
  createModel('usual', { success: 0.041, quality: 0.26, latency: 2 }),
  createModel('quiet', { success: 0.2, quality: null, latency: 3 }),
  createModel('unused', {}),
]);

it("states each measure's limit, and the measures without an alarm", () =>
  expect(describeDetection(report)).toBe(
    "Within a week, this fleet can detect a loss of about 4.1 points in a typical model's success rate, a loss of about 26 points in its quality score, and a rise of about 100% in its mean latency. " +
      'There is too little data for an alarm about the quality score of 1 of 3 models. Cost and speed have no alarm.',
  ));

it('names a measure that no model has', () =>
  expect(describeDetection(createReport([createModel('a', { success: 0.01, latency: 2 })]))).toContain(
    'too little data for an alarm about the quality score.',
  ));

it('names every other measure if the fleet has only comparisons', () =>
  expect(describeDetection(createReport([createModel('a', { comparison: 0.1 })], 'comparison'))).toContain(
    'an alarm about the success rate, the quality score, and the mean latency.',
  ));

it('starts with the limit of comparisons, and retains the others', () =>
  expect(describeDetection(createReport([createModel('a', { success: 0.01 })], 'comparison'))).toContain(
    "4.1 points in a watched model's correct answers and a loss of about 1 point in a typical model's success rate.",
  ));

it("states one model's own limits", () =>
  expect(describeModelLimits(report, 'quiet')).toBe(
    "Within a week, this fleet can detect a loss of about 20 points in this model's success rate and a rise of about 150% in its mean latency. " +
      'There is too little data for an alarm about the quality score.',
  ));

it('does not blame the data for a measure whose alarm is open', () => {
  const alarmed = { ...report, regressions: [{ model: 'quiet', measure: 'quality' }] } as RegressionReport;
  expect(describeDetection(alarmed) + describeModelLimits(alarmed, 'quiet')).not.toContain('too little data');
});

it('states no limits for a model that the report omits', () =>
  expect(describeModelLimits(report, 'a')).toBeUndefined());
