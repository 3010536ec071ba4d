/** Estimates the round in which a regression began (docs/design/regressions.md, "The rule"). */
import { type Finding, type FrozenBaseline, MAX_WINDOW, scoreFall, type Stratum } from './score';
import { type Table } from './series';
import { addTotals } from './totals';

const EVERY_WINDOW = Array.from({ length: MAX_WINDOW }, (_, i) => i + 1);

/**
 * Returns the window that begins at the posterior median of a single step's position (A. F. M. Smith, Biometrika 62,
 * 1975), or undefined if no window raises an alarm. A window below the threshold can be the result, because a few
 * unlucky rounds before the step often raise the score of a longer window.
 * @param latestFrom the latest position at which the window may begin
 */
export function estimateStart(
  { measure, threshold }: Table,
  strata: readonly Stratum[],
  frozen: FrozenBaseline | undefined,
  latestFrom = Infinity,
): Finding | undefined {
  const windows = EVERY_WINDOW.flatMap((window) => scoreFall(measure, strata, frozen, [window]) ?? [])
    .filter(({ from, fall }) => from <= latestFrom && fall.value > 0)
    .map((finding) => {
      const recent = addTotals(strata.map(({ points }) => addTotals(points, finding.from))).count;
      const before = finding.baseline.strata.reduce((sum, { count }) => sum + count, 0);
      const relativeVariance = 1 / Math.max(1, recent) + 1 / before;
      return { finding, relativeVariance, fit: finding.fall.value ** 2 / relativeVariance };
    });
  const raised = windows.filter(({ finding }) => finding.score > threshold);
  if (raised.length === 0) return undefined;
  // All windows share one variance per request. Their own errors grow with the fall, which would favour an early start.
  const best = raised.reduce((a, b) => (b.fit > a.fit ? b : a));
  const requestVariance = best.finding.fall.error ** 2 / best.relativeVariance;
  const maxFit = Math.max(...windows.map(({ fit }) => fit));
  // The prior is about inversely proportional to the window's length, because an early start would hide part of a loss.
  const weights = windows.map(
    ({ fit, relativeVariance }) => relativeVariance * Math.exp((fit - maxFit) / (2 * requestVariance)),
  );
  let remaining = weights.reduce((sum, weight) => sum + weight) / 2;
  return windows.find((_, i) => (remaining -= weights[i]) <= 0)?.finding;
}
