/** The sentences that the pages, `secagg status` and the demo share. */
import { type Regression, type RegressionReport } from '@secagg/schema/internal';

const LABELS = {
  comparison: 'net win rate',
  quality: 'quality score',
  success: 'success rate',
  latency: 'mean latency',
};

export const MAX_SMALL_FLEET = 10;
/** If a week is needed to detect this loss, one round cannot show an outage of 10 points. */
const NOISY_LOSS_POINTS = 3;
export const SMALL_FLEET_ADVICE =
  'In a fleet of this size, noise can hide short outages; fewer tasks help, and daily rounds help with lasting losses.';

/** Describes a regression in one sentence. */
export function describeRegression(regression: Regression): string {
  const { model, task, measure, relative_to, start, change, stale, participants_changed: participants } = regression;
  const { value, low, high } = change;
  const format = (amount: number): string =>
    measure === 'latency'
      ? amount.toFixed(Math.abs(value) < 0.1 ? 3 : 2)
      : (100 * amount).toFixed(Math.abs(value) < 0.01 ? 2 : 1);
  const subject = `The ${LABELS[measure]} of ${model}${task === null ? '' : ` on ${task}`}`;
  const amount = `${format(Math.abs(value))} ${measure === 'latency' ? 's' : 'points'}`;
  const rival = measure === 'comparison' ? ` relative to ${relative_to ?? 'the other watched models'}` : '';
  const interval = (value < 0 ? [-high, -low] : [low, high]).map(format).join(' to ');
  const since = `with an estimated start in round ${start.round} on ${start.time.slice(0, 10)}`;
  const cause = participants
    ? `, when the participants changed from ${participants.before} to ${participants.after}`
    : '';
  const note = stale ? ', but recent rounds have too little data to confirm this' : '';
  return `${subject} ${value < 0 ? 'fell' : 'rose'} by ${amount}${rival} (95% interval: ${interval}), ${since}${cause}${note}.`;
}

/** Describes each collapse of a model's traffic in one sentence. */
export const describeCollapses = ({ collapsed_traffic: collapses = [] }: RegressionReport): string[] =>
  collapses.map(
    ({ model, start, usual_requests: usual, max_requests: max }) =>
      `The traffic of ${model} collapsed from usually over ${usual} requests a round to at most ${max}, starting in ` +
      `round ${start.round} on ${start.time.slice(0, 10)}, so an outage may not show in its success rate.`,
  );

/** States what the fleet can detect, or why it cannot detect anything yet. */
export function describeDetection({ baseline, latest, models, detectable_loss: loss }: RegressionReport): string {
  if (!baseline.complete)
    return `The baseline is incomplete: detection needs ${baseline.required_rounds} rounds, and has ${baseline.rounds}.`;
  const isNoisy = (latest?.participants ?? 0) <= MAX_SMALL_FLEET && (!loss || loss.points > NOISY_LOSS_POINTS);
  const advice = isNoisy && loss?.measure !== 'comparison' ? ` ${SMALL_FLEET_ADVICE}` : '';
  if (!loss) return `Recent rounds have too little data to detect a new loss within a week.${advice}`;
  const unit =
    loss.measure === 'comparison' ? "a watched model's correct answers" : `a typical model's ${LABELS[loss.measure]}`;
  const note =
    loss.measure !== 'comparison' && models.some(({ watched }) => watched)
      ? ` Comparisons cannot detect a new loss yet: they need ${baseline.required_rounds} rounds with enough data.`
      : '';
  return `Within a week, this fleet can detect a loss of about ${loss.points} ${loss.points === 1 ? 'point' : 'points'} in ${unit}.${note}${advice}`;
}
