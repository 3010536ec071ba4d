/**
 * Estimates the round in which a regression began (docs/design/regressions.md, "The rule").
 *
 * Only the report reads the estimate. The rule uses the window that raised the alarm, because a later start would leave
 * doubtful rounds in the baselines, which ends alarms early and hides the next outage.
 */
import {
  belongsTo,
  describeParticipants,
  type Episode,
  findFrozenBaseline,
  findPosition,
  isSteadySince,
  readHealthyStrata,
  readOwnStrata,
  type StartEstimate,
} from './episode';
import { type Finding, type FrozenBaseline, MAX_WINDOW, measureFall, scoreFall, type Stratum } from './score';
import { type Table } from './series';
import { type RoundTime } from './summary';
import { addTotals } from './totals';

const EVERY_WINDOW = Array.from({ length: MAX_WINDOW }, (_, i) => i + 1);

/** The start of a regression is estimated at its detection, and again in this many further rounds. */
const REVISION_ROUNDS = 7;

interface Window extends Finding {
  /** The variance of the fall, divided by the variance of one request. */
  readonly relativeVariance: number;
  /** Is proportional to the log-likelihood of a single step at the window's first round. */
  readonly fit: number;
}

function fitWindows({ measure }: Table, strata: readonly Stratum[], frozen: FrozenBaseline | undefined): Window[] {
  return EVERY_WINDOW.flatMap((window) => scoreFall(measure, strata, frozen, [window]) ?? [])
    .filter(({ fall }) => fall.value > 0)
    .map((finding) => {
      const recent = addTotals(strata.map(({ points }) => addTotals(points, finding.from))).count;
      const before = finding.baseline.strata.reduce((sum, { count }) => sum + count, 0);
      const relativeVariance = 1 / Math.max(1, recent) + 1 / before;
      return { ...finding, relativeVariance, fit: finding.fall.value ** 2 / relativeVariance };
    });
}

const findBestRaised = ({ threshold }: Table, windows: readonly Window[]): Window | undefined =>
  windows
    .filter(({ score }) => score > threshold)
    .sort((a, b) => b.fit - a.fit)
    .at(0);

/**
 * Returns the window that a single step explains best, among those that raise an alarm. The score itself would favour
 * an early start, because the assumed variance of a request grows with the fall.
 */
export const findAlarmWindow = (
  table: Table,
  strata: readonly Stratum[],
  frozen: FrozenBaseline | undefined,
): Finding | undefined => findBestRaised(table, fitWindows(table, strata, frozen));

/**
 * Returns the posterior median of a single step's position (A. F. M. Smith, Biometrika 62, 1975), or undefined if no
 * window raises an alarm. A window below the threshold can be the result, because a few unlucky rounds before the step
 * often raise the score of a longer window.
 */
function findMedianPosition(table: Table, windows: readonly Window[]): number | undefined {
  const best = findBestRaised(table, windows);
  if (!best) return undefined;
  // All windows share one variance per request. Their own errors grow with the fall, which would favour an early start.
  const requestVariance = best.fall.error ** 2 / best.relativeVariance;
  const maxFit = Math.max(...windows.map(({ fit }) => fit));
  // The prior is about inversely proportional to the window's length, because an early start would hide part of a loss.
  const weights = windows.map(
    ({ fit, relativeVariance }) => relativeVariance * Math.exp((fit - maxFit) / (2 * requestVariance)),
  );
  let remaining = weights.reduce((sum, weight) => sum + weight) / 2;
  return windows.find((_, i) => (remaining -= weights[i]) <= 0)?.from;
}

/** A window can begin with absent rounds, such as those of an earlier regression or a closed pair. */
export function findFirstRound({ rounds }: Table, strata: readonly Stratum[], from: number): RoundTime {
  const { round, timeMs } = rounds[rounds.findIndex((_, i) => i >= from && strata.some(({ points }) => points[i]))];
  return { round, timeMs };
}

/** Returns undefined if the rounds allow no new estimate. */
function estimateStart(episode: Episode, others: readonly Episode[], table: Table): RoundTime | undefined {
  const { model, baseline, detected, estimate } = episode;
  const detectedAt = table.rounds.findIndex(({ round }) => round === detected.round);
  // The windows must still reach the current start, which could otherwise only move forward.
  const { start } = estimate ?? episode;
  if (detectedAt < 0 || table.rounds.filter(({ round }) => round >= start.round).length > MAX_WINDOW) return undefined;
  const names = new Set(baseline.strata.map(({ name }) => name));
  const strata = readHealthyStrata(table, model, others).filter(({ name }) => names.has(name));
  // After a recovery or a further fall, a single step no longer describes the rounds.
  if (!isSteadySince(episode, strata, detectedAt, table.rounds.length)) return undefined;
  const windows = fitWindows(table, strata, findFrozenBaseline(table, model, strata, others));
  const position = findMedianPosition(table, windows);
  if (position === undefined) return undefined;
  const first = findFirstRound(table, strata, position);
  // A step after the alarm is a further fall, which is no evidence about the start.
  if (first.round > detected.round) return undefined;
  // Earlier rounds belong to the frozen baseline, against which the change is measured.
  return first.round < episode.start.round ? episode.start : first;
}

/** Returns the initial estimate of a new regression, which inherits that of the earliest one that it replaces. */
export function createEstimate(episode: Episode, replaced: readonly Episode[]): StartEstimate {
  const inherited = replaced.find((other) => other.start.round === episode.start.round)?.estimate;
  const { start, participants } = inherited ?? episode;
  // A regression that spreads to other tasks is no single step, so its start is final.
  return { start, participants, fall: episode.fall, attempts: replaced.length === 0 ? 1 + REVISION_ROUNDS : 0 };
}

/**
 * Updates the estimate of a regression in progress. An alarm is raised as soon as the evidence barely suffices, and
 * only later rounds reveal the size of the fall, and with it the earlier rounds that match that size.
 */
export function updateEstimate(episode: Episode, episodes: readonly Episode[], tables: readonly Table[]): Episode {
  const { estimate, measure, baseline } = episode;
  if (!estimate || episode.end) return episode;
  const attempts = Math.max(0, estimate.attempts - 1);
  const unchanged = { ...episode, estimate: { ...estimate, attempts } };
  const table = tables.find((candidate) => belongsTo(episode, candidate));
  if (!table || episode.unmeasured > 0) return unchanged;
  const others = episodes.filter((other) => other !== episode);
  const revised = estimate.attempts > 0 ? estimateStart(episode, others, table) : undefined;
  const start = revised ?? estimate.start;
  const { participants } = start.round === estimate.start.round ? estimate : describeParticipants(table, start);
  const strata = readOwnStrata(table, episode, episodes);
  const fall = measureFall(measure, strata, baseline, findPosition(table, start.round));
  return fall ? { ...episode, estimate: { start, participants, fall, attempts } } : unchanged;
}
