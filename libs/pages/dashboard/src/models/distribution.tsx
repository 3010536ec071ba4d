/** Plots latency distributions as bars on a logarithmic axis that all models share. */
import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import { formatPercent } from '../parts/format';

type Bars = NonNullable<ModelProfile['latency_distribution']>;

const MAX_LABELS = 6;
/** The percentage of the height that keeps a measured tail visible. */
const MIN_HEIGHT = 4;

const formatSeconds = (seconds: number): string =>
  `${seconds.toLocaleString('en', seconds < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 })} s`;

/** Returns the slice of the bars that contains every model's requests, with one empty bar on each side. */
export function findRange(distributions: readonly Bars[]): [from: number, to: number] {
  const occupied = distributions.flatMap((bars) => bars.flatMap(({ share }, i) => (share > 0 ? i : [])));
  return [Math.max(0, Math.min(...occupied) - 1), Math.max(...occupied) + 2];
}

export function Distribution({ bars }: { bars: Bars }) {
  const peak = Math.max(...bars.map(({ share }) => share));
  const descriptions = bars.map(({ latency_s, share }) => `${formatPercent(share)} near ${formatSeconds(latency_s)}`);
  const labelStep = Math.ceil(bars.length / MAX_LABELS);
  return (
    <div class="distribution" role="img" aria-label={descriptions.filter((_, i) => bars[i].share > 0).join(', ')}>
      <svg viewBox={`0 0 ${bars.length} 100`} preserveAspectRatio="none">
        {bars.map(({ latency_s, share }, i) => {
          const height = share > 0 ? Math.max(MIN_HEIGHT, (100 * share) / peak) : 0;
          return (
            <rect key={latency_s} x={i + 0.04} y={100 - height} width={0.92} height={height}>
              <title>{descriptions[i]}</title>
            </rect>
          );
        })}
      </svg>
      <div>
        {bars.map(({ latency_s }, i) => (
          <small key={latency_s}>{(i - 1) % labelStep === 0 ? formatSeconds(latency_s) : ''}</small>
        ))}
      </div>
    </div>
  );
}
