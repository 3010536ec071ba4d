/** The sentences that the pages, `secagg status` and the demo share. */
import { type Regression, type RegressionReport } from '@secagg/schema/internal';

const LABELS = {
  comparison: 'net win rate',
  quality: 'quality score',
  success: 'success rate',
  latency: 'mean latency',
};

/** Describes a regression in one sentence. */
export function describeRegression({ model, task, measure, relative_to, start, change, stale }: Regression): string {
  const { value, low, high } = change;
  const format = (amount: number): string =>
    measure === 'latency'
      ? amount.toFixed(Math.abs(value) < 0.1 ? 3 : 2)
      : (100 * amount).toFixed(Math.abs(value) < 0.01 ? 2 : 1);
  const subject = `The ${LABELS[measure]} of ${model}${task === null ? '' : ` on ${task}`}`;
  const amount = `${format(Math.abs(value))} ${measure === 'latency' ? 's' : 'points'}`;
  const rival = measure === 'comparison' ? ` relative to ${relative_to ?? 'the other watched models'}` : '';
  const interval = (value < 0 ? [-high, -low] : [low, high]).map(format).join(' to ');
  const since = `starting in round ${start.round} on ${start.time.slice(0, 10)}`;
  const note = stale ? ', but recent rounds have too little data to confirm this' : '';
  return `${subject} ${value < 0 ? 'fell' : 'rose'} by ${amount}${rival} (95% interval: ${interval}), ${since}${note}.`;
}

/** States what the fleet can detect, or why it cannot detect anything yet. */
export function describeDetection({ baseline, models, detectable_loss: loss }: RegressionReport): string {
  if (!baseline.complete)
    return `The baseline is incomplete: detection needs ${baseline.required_rounds} rounds, and has ${baseline.rounds}.`;
  if (!loss) return 'Recent rounds have too little data to detect a new loss within a week.';
  const unit =
    loss.measure === 'comparison' ? "a watched model's correct answers" : `a typical model's ${LABELS[loss.measure]}`;
  const note =
    loss.measure !== 'comparison' && models.some(({ watched }) => watched)
      ? ` Comparisons cannot detect a new loss yet: they need ${baseline.required_rounds} rounds with enough data.`
      : '';
  return `Within a week, this fleet can detect a loss of about ${loss.points} ${loss.points === 1 ? 'point' : 'points'} in ${unit}.${note}`;
}
