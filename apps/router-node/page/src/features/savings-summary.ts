/** Puts the usage report into words for a reader who decides whether routing is worth its cost. */
import { type UsageReport } from '@secagg/client';
import { formatCount, formatPercent, formatUsd } from '@secagg/dashboard/parts/format';

type Quality = NonNullable<UsageReport['quality']>;
type Cost = Pick<NonNullable<UsageReport['cost']>, 'chosen_usd' | 'default_usd'>;

/** If the cost covers a smaller share of the requests, the summary must not present it as the whole bill. */
const MIN_COVERAGE = 0.9;
/** Models typically differ by a few points, so an estimate with a wider margin cannot support a decision. */
const MAX_MARGIN = 0.05;

/** Returns true if the 95% interval of a gain in quality is narrow, or excludes zero. */
export const isActionable = (gain: number, sd: number): boolean => 2 * sd <= MAX_MARGIN || Math.abs(gain) > 2 * sd;

/** Returns true if the comparison mostly rests on reported bills. */
const isBilled = (cost: UsageReport['cost']): cost is NonNullable<UsageReport['cost']> =>
  cost !== null && cost.requests > 0 && (cost.unbilled_usd ?? 0) <= cost.chosen_usd / 2;

const canForecast = ({ cost, requests }: UsageReport): boolean =>
  isBilled(cost) && cost.requests >= MIN_COVERAGE * requests;

/** Returns the reliable forecasts for the two nearest ceilings on each side of the present cost, and for no ceiling. */
export function selectForecasts(report: UsageReport): NonNullable<UsageReport['forecasts']> {
  const { cost } = selectOutcome(report);
  if (!cost || !canForecast(report)) return [];
  const forecasts = (report.forecasts ?? []).filter(({ gain, gain_sd: sd }) => isActionable(gain, sd));
  const others = forecasts.filter(({ max_cost_ratio: ratio }) => ratio !== null && ratio !== report.max_cost_ratio);
  const cheaper = others.filter(({ cost_ratio: ratio }) => ratio < cost.chosen_usd / cost.default_usd);
  const unlimited = forecasts.filter(({ max_cost_ratio: ratio }) => ratio === null);
  return [...cheaper.slice(-2), ...others.slice(cheaper.length).slice(0, 2), ...unlimited];
}

export function formatTitle(models: readonly string[] = []): string {
  if (models.length < 2) return ['Compared with your default model', ...models].join(', ');
  const rest = models.length === 2 ? models[1] : `${models.length - 1} others`;
  return `Compared with your default models, ${models[0]} and ${rest}`;
}

/** Returns what routing did or, in a preview, what it would have done. */
export function selectOutcome(report: UsageReport): { cost: Cost | null; quality: Quality | null } {
  const { cost, quality, preview } = report;
  if (!preview) return { cost: isBilled(cost) ? cost : null, quality };
  const { cost_ratio: ratio } = preview;
  return {
    cost:
      cost && ratio !== null && canForecast(report)
        ? { chosen_usd: ratio * cost.default_usd, default_usd: cost.default_usd }
        : null,
    quality: preview.quality,
  };
}

/** Returns one sentence that states the cost and the effect on quality, or why the effect is not known yet. */
export function summarise(report: UsageReport): string {
  const { cost, quality } = selectOutcome(report);
  const share = (report.cost?.requests ?? 0) / report.requests;
  const scope =
    share < MIN_COVERAGE ? `On the ${formatPercent(share)} of requests that can be compared, routing` : 'Routing';
  const subject = `${scope} ${report.preview ? 'would have' : 'has'}`;
  const money = cost ? `${subject} ${describeBill(cost)}` : 'The cost of routing is not known';
  if (!quality) return `${money}, and its effect on quality is not known, because no answers have been scored.`;
  const gain = quality.chosen - quality.default;
  const figure = formatGain(gain, quality.difference_sd);
  if (quality.measured && Math.abs(gain) > 2 * quality.difference_sd)
    return `${money}, with ${gain > 0 ? 'better' : 'worse'} answers (${figure}).`;
  if (!quality.scores_needed) return `${money}, with no measurable change in quality (${figure}).`;
  const needed = formatCount(Number(quality.scores_needed.toPrecision(quality.scores_needed < 1000 ? 1 : 2)));
  return `${money}, but it is too early to tell whether quality changes: that takes about ${needed} more scores.`;
}

function describeBill(cost: Cost): string {
  const change = describeCostChange(cost);
  const extra = cost.chosen_usd - cost.default_usd;
  if (change === 'The same') return 'cost the same as your default model';
  if (extra < 0) return `saved ${formatUsd(-extra)} (${formatPercent(-extra / cost.default_usd)} of the bill)`;
  return `cost ${formatUsd(extra)} more than your default model${cost.default_usd > 0 ? ` (${change})` : ''}`;
}

export const describeCostChange = ({ chosen_usd: chosen, default_usd: baseline }: Cost): string =>
  baseline > 0 ? describeRatio(chosen / baseline) : chosen > 0 ? `${formatUsd(chosen)} more` : 'The same';

export function describeRatio(ratio: number): string {
  if (Math.abs(ratio - 1) < 0.005) return 'The same';
  if (ratio >= 1.5) return `${ratio.toFixed(1)} times as much`;
  return ratio < 1 ? `${formatPercent(1 - ratio)} less` : `${formatPercent(ratio - 1)} more`;
}

export const toPoints = (quality: number): string => (100 * quality).toFixed(1);

/** Uses no-break spaces, so that a line never ends between a value and its margin. */
export function formatPoints(gain: number, sd: number): string {
  const points = toPoints(Math.abs(gain));
  const sign = gain < 0 ? '−' : '+';
  return `${Number(points) === 0 ? '' : sign}${points}\u00a0±\u00a0${toPoints(2 * sd)}`;
}

export const formatGain = (gain: number, sd: number): string => `${formatPoints(gain, sd)} points`;
