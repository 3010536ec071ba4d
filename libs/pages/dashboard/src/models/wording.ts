/** The headline, values and footnotes of the models panel. */
import { describeCollapses } from '@secagg/regressions/describe';
import { describeRoundJump } from '@secagg/regressions/round-jump';
import { formatRange } from '@secagg/schema/internal/layout/displayed-values';
import { type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';
import { QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { formatCount, formatDate } from '../parts/format';
import { type Tone } from '../parts/panel';

export type Series = RegressionReport['all_models']['measures'][number];

const MEASURE_TITLES: Readonly<Record<Regression['measure'], string>> = {
  comparison: 'Net win rate',
  quality: 'Quality',
  success: 'Success',
  latency: 'Latency',
};

const UNUSED_REASONS: Readonly<Record<RegressionReport['unused_rounds'][number]['reason'], string>> = {
  too_large: 'too many model–task pairs',
  different_settings: 'different settings',
};

/** Reports good news only if the fleet could have detected a loss. */
export function summarise(report: RegressionReport, isOutdated = false): { tone: Tone; text: string } {
  const { regressions, baseline, detectable_loss, collapsed_traffic: collapsed = [] } = report;
  const models = [...new Set(regressions.map(({ model }) => model))];
  if (models.length > 1) return { tone: 'bad', text: `${models.length} models have become worse` };
  if (models.length === 1) {
    // One pair cannot show which of its two models changed.
    const rival = regressions.length === 1 ? regressions[0].relative_to : null;
    return { tone: 'bad', text: `${models[0]} ${rival ? `fell relative to ${rival}` : 'has become worse'}` };
  }
  if (collapsed.length > 0) {
    const subject = collapsed.length === 1 ? collapsed[0].model : `${collapsed.length} models`;
    return { tone: 'quiet', text: `The traffic of ${subject} has collapsed` };
  }
  if (isOutdated) return { tone: 'quiet', text: 'No recent result, so new regressions are unknown' };
  if (!baseline.complete) return { tone: 'busy', text: 'Collecting a baseline' };
  return detectable_loss
    ? { tone: 'good', text: 'No regression detected' }
    : { tone: 'quiet', text: 'Too little data to detect a regression' };
}

/** Formats a mean and its interval, with only the decimals that the interval's width justifies. */
export function formatInterval(
  measure: Series['measure'],
  interval: Pick<Series['current'], 'value' | 'low' | 'high'>,
): { value: string; range?: string } {
  // The report does not state whether the noise hides a slow tail.
  if (measure === 'latency') return { value: formatRange({ ...interval, high: Infinity }) };
  const [scale, unit] = measure === 'quality' ? [1, ''] : [100, '%'];
  const decimals = Math.min(3, Math.max(0, Math.ceil(-Math.log10((scale * (interval.high - interval.low)) / 4))));
  const [value, low, high] = [interval.value, interval.low, interval.high].map((part) =>
    (scale * part).toLocaleString('en', {
      minimumFractionDigits: decimals,
      maximumFractionDigits: decimals,
      signDisplay: measure === 'comparison' ? 'exceptZero' : 'auto',
    }),
  );
  // A single number would suggest too much precision if the interval is this wide.
  if (interval.high - interval.low > 1 / 3) return { value: `${low} to ${high}${unit}` };
  return { value: `${value}${unit}`, range: `${low} to ${high}` };
}

/** Formats the current mean, with its interval and its number of rounds as the detail. */
export function formatCurrent({ measure, current }: Pick<Series, 'measure' | 'current'>): {
  value: string;
  detail: string;
} {
  const { value, range } = formatInterval(measure, current);
  return { value, detail: `${range ? `${range}, ` : ''}${formatRounds(current.rounds)}` };
}

/** Names the models without values, and gives the success rate of all models, which needs the least traffic. */
export function describeSparseModels(models: readonly string[], { all_models }: RegressionReport): string {
  const sentence = `These models have too few requests for the noise: ${models.join(', ')}.`;
  const success = all_models.measures.find(({ measure }) => measure === 'success');
  if (!success) return sentence;
  const { value, detail } = formatCurrent(success);
  return `${sentence} The success rate of all models together is ${value} (${detail}).`;
}

/** Names the quantities in which a node's gateway differs from the other members. */
export function describeClearDifference(quantities: readonly string[], direction: 'higher' | 'lower'): string {
  const nouns = quantities.map((quantity) => QUANTITIES.find(({ name }) => name === quantity)?.noun ?? quantity);
  return `your ${nouns.join(' and ')} ${nouns.length > 1 ? 'are' : 'is'} clearly ${direction}`;
}

const formatRounds = (count: number): string => `${count} ${count === 1 ? 'round' : 'rounds'}`;

const OUTCOMES = {
  recovered: 'recovered',
  no_data: 'could no longer be measured',
  new_level: 'its new level became the baseline',
};

/** Lists past regressions, and everything that the table leaves out. */
export function listNotes(report: RegressionReport & { readonly rounds?: readonly number[] }): string[] {
  const { ended, new_levels: levels = [], omitted_pairs: omitted = 0, missing_rounds, unused_rounds } = report;
  const history = [...ended, ...levels.map((level) => ({ ...level, reason: 'new_level' as const }))];
  const notes = history.map(({ model, task, measure, start, end, reason }) => {
    const subject = `${model}${task === null ? '' : ` on ${task}`} (${MEASURE_TITLES[measure].toLowerCase()})`;
    const outcome = OUTCOMES[reason];
    return `Earlier: ${subject} regressed on ${formatDate(start.time)}, and ${outcome} on ${formatDate(end.time)}.`;
  });
  const jump = describeRoundJump(report.rounds ?? []);
  if (jump) notes.push(jump);
  if (omitted > 0) notes.push(`Model–task pairs that are tested but have no history: ${formatCount(omitted)}.`);
  if (missing_rounds > 0) notes.push(`${formatRounds(missing_rounds)} failed, or had no usable result.`);
  for (const [reason, cause] of Object.entries(UNUSED_REASONS)) {
    const { size } = new Set(unused_rounds.filter((entry) => entry.reason === reason).map(({ round }) => round));
    if (size > 0) notes.push(`Some or all measures omit ${formatRounds(size)} with ${cause}.`);
  }
  return [...describeCollapses(report), ...notes];
}
