/** States the smallest change of each measure that raises an alarm, for the fleet or for one model. */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { MEASURE_NOUNS } from './describe';
import { toPoints } from './plan';
import { type Measure } from './totals';

type Model = RegressionReport['models'][number];

export const MAX_SMALL_FLEET = 10;
/** If a week is needed to detect this loss, one round cannot show an outage of 10 points. */
const NOISY_LOSS_POINTS = 3;
export const SMALL_FLEET_ADVICE = 'In a fleet of this size, noise can hide short outages; fewer tasks help.';
const WITHOUT_ALARM = 'Cost and speed have no alarm.';

const SIGNAL_MEASURES = ['success', 'quality', 'latency'] as const;
const joinWithAnd = (parts: readonly string[]): string => new Intl.ListFormat('en').format(parts);

/** Returns a model's limit in points, or for latency in percent. It is undefined if the data allows no alarm. */
function readLimit({ measures }: Model, measure: Measure): number | undefined {
  const series = measures.find((entry) => entry.measure === measure);
  if (!series?.detectable_change) return undefined;
  const points = toPoints(measure, series.detectable_change);
  if (measure !== 'latency') return points;
  return series.current.value > 0 ? points / series.current.value : undefined;
}

function formatLimit(measure: Measure, limit: number): string {
  const rounded = Number(limit.toPrecision(2));
  return measure === 'latency'
    ? `a rise of about ${rounded}%`
    : `a loss of about ${rounded} ${rounded === 1 ? 'point' : 'points'}`;
}

/** Lists the limits of the median model, and the measures that some of the models cannot be tested for. */
function listLimits(
  all: readonly Model[],
  regressions: RegressionReport['regressions'],
  owner: string,
): { limits: string[]; gaps: string[] } {
  const limits: string[] = [];
  const gaps: string[] = [];
  for (const measure of SIGNAL_MEASURES) {
    // During a regression, a model has no limit because its rounds cannot form a baseline.
    const models = all.filter(
      ({ model }) => !regressions.some((open) => open.model === model && open.measure === measure),
    );
    if (models.length === 0 && all.length > 0) continue;
    const known = models.flatMap((model) => readLimit(model, measure) ?? []).sort((a, b) => a - b);
    const noun = MEASURE_NOUNS[measure];
    if (known.length === 0) {
      gaps.push(`the ${noun}`);
      continue;
    }
    limits.push(`${formatLimit(measure, known[known.length >> 1])} in ${limits.length > 0 ? 'its' : owner} ${noun}`);
    if (known.length < models.length)
      gaps.push(`the ${noun} of ${models.length - known.length} of ${models.length} models`);
  }
  return { limits, gaps };
}

const describeGaps = (gaps: readonly string[]): string | false =>
  gaps.length > 0 && `There is too little data for an alarm about ${joinWithAnd(gaps)}.`;

/** States what the fleet can detect, or why it cannot detect anything yet. */
export function describeDetection(report: RegressionReport): string {
  const { baseline, latest, models, regressions, detectable_loss: loss } = report;
  if (!baseline.complete)
    return `The baseline is incomplete: detecting regressions needs ${baseline.required_rounds} rounds, and has ${baseline.rounds}.`;
  const isNoisy = (latest?.participants ?? 0) <= MAX_SMALL_FLEET && (!loss || loss.points > NOISY_LOSS_POINTS);
  const comparesModels = loss?.measure === 'comparison';
  const measured = models.filter(({ measures }) => measures.some(({ measure }) => measure !== 'comparison'));
  const { limits, gaps } = listLimits(measured, regressions, "a typical model's");
  if (comparesModels) limits.unshift(`${formatLimit('comparison', loss.points)} in a watched model's correct answers`);
  const awaitsComparisons = loss && !comparesModels && models.some(({ watched }) => watched);
  return [
    limits.length > 0
      ? `Within a week, this fleet can detect ${joinWithAnd(limits)}.`
      : 'Recent rounds have too little data to detect a new loss within a week.',
    limits.length > 0 && describeGaps(gaps),
    WITHOUT_ALARM,
    awaitsComparisons &&
      `Comparisons cannot detect a new loss yet: they need ${baseline.required_rounds} rounds with enough data.`,
    isNoisy && !comparesModels && SMALL_FLEET_ADVICE,
  ]
    .filter(Boolean)
    .join(' ');
}

/** Lists the measures for which {@link describeModelLimits} states a limit. */
export function listLimitedMeasures({ baseline, models, regressions }: RegressionReport, name: string): Measure[] {
  const model = models.find((entry) => entry.model === name);
  if (!model || !baseline.complete) return [];
  const isOpen = (measure: Measure): boolean =>
    regressions.some((open) => open.model === name && open.measure === measure);
  const limited = SIGNAL_MEASURES.filter((measure) => !isOpen(measure) && readLimit(model, measure) !== undefined);
  return (readLimit(model, 'comparison') ?? 100) < 100 ? [...limited, 'comparison'] : limited;
}

/** States the limits of one model, which can be far above the typical ones. Returns undefined if the report has none. */
export function describeModelLimits(
  { baseline, models, regressions }: RegressionReport,
  name: string,
): string | undefined {
  const model = models.find((entry) => entry.model === name);
  if (!model || !baseline.complete) return undefined;
  const { limits, gaps } = listLimits([model], regressions, "this model's");
  const compared = readLimit(model, 'comparison');
  if (compared !== undefined && compared < 100)
    limits.push(
      `${formatLimit('comparison', compared)} in ${limits.length > 0 ? 'its' : "this model's"} correct answers`,
    );
  return [limits.length > 0 && `Within a week, this fleet can detect ${joinWithAnd(limits)}.`, describeGaps(gaps)]
    .filter(Boolean)
    .join(' ');
}
