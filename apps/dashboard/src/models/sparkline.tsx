/** A small trend line. Its scale includes the intervals, so that noise does not look like a change. */
import { type Series } from './wording';

const [WIDTH, HEIGHT] = [100, 40];

/** @param markedRound The round in which a regression started. */
export function Sparkline({ trend, markedRound }: { trend: Series['trend']; markedRound: number | undefined }) {
  if (trend.length < 2) return null;
  const rounds = trend.map(({ from, to }) => (from.round + to.round) / 2);
  const [bottom, top] = [Math.min(...trend.map(({ low }) => low)), Math.max(...trend.map(({ high }) => high))];
  const toX = (round: number): number =>
    WIDTH * Math.min(1, Math.max(0, (round - rounds[0]) / (rounds[rounds.length - 1] - rounds[0])));
  const listPoints = (part: 'value' | 'low' | 'high'): string[] =>
    trend.map((period, i) => `${toX(rounds[i])},${(HEIGHT * (top - period[part])) / (top - bottom || 1)}`);
  const mark = markedRound === undefined ? undefined : toX(markedRound - 0.5);
  return (
    <svg class="sparkline" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" role="img">
      <title>{`Trend from round ${trend[0].from.round} to round ${trend[trend.length - 1].to.round}`}</title>
      <polygon points={[...listPoints('high'), ...listPoints('low').reverse()].join(' ')} />
      <polyline points={listPoints('value').join(' ')} />
      {mark === undefined ? null : <line x1={mark} x2={mark} y1={0} y2={HEIGHT} />}
    </svg>
  );
}
