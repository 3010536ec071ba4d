/** Compares the cost and quality of the routed requests with always using the default model. */
import { type RouterNodeStatus, type UsagePeriod, type UsageReport } from '@secagg/client';
import { type Polled } from '../api/request';
import { formatCount, formatPercent, formatUsd } from '../parts/format';
import { Empty, Loaded, Panel } from '../parts/panel';
import { Select } from '../parts/select';
import { type DueItem } from '../parts/verdict';

const PERIODS: Record<UsagePeriod, string> = { day: 'Last 24 hours', week: 'Last 7 days', month: 'Last 30 days' };

/**
 * Returns a warning if the node routes requests but receives no scores.
 * @param fleetHasScores If the fleet's results include quality, routing still works, so the warning is only a note.
 */
export const listScoreWarnings = (scores: RouterNodeStatus['scores'], fleetHasScores: boolean): DueItem[] =>
  scores?.advice && scores.routed_requests > 0
    ? [
        {
          severity: fleetHasScores ? 'note' : 'due',
          detail: 'No quality scores have arrived in the last 24 hours.',
          action: scores.advice,
        },
      ]
    : [];

interface Props {
  readonly usage: Polled<UsageReport>;
  readonly period: UsagePeriod;
  readonly onPeriod: (period: UsagePeriod) => void;
}

export const SavingsPanel = ({ usage, period, onPeriod }: Props) => (
  <Panel
    id="savings"
    title="Compared with your default model"
    aside={<Select name="Period" value={period} options={PERIODS} onChange={onPeriod} />}
  >
    <Loaded from={usage}>{(report) => <Comparison report={report} />}</Loaded>
  </Panel>
);

function Comparison({ report }: { report: UsageReport }) {
  const { requests, cost, quality, scores } = report;
  if (requests === 0)
    return (
      <Empty title="No requests routed in this period">
        Send requests to <code>best</code>, or call <code>/v1/rank</code>, to see what routing saves.
      </Empty>
    );
  if (report.with_default === 0)
    return (
      <Empty title="No default model to compare with">
        Pass <code>default_model</code> to <code>/v1/rank</code>, and include it in the candidates. With LiteLLM, the
        default model is the target of <code>best</code> in <code>model_group_alias</code>.
      </Empty>
    );
  const describeCoverage = (compared: number): string =>
    compared < requests ? `, for ${formatCount(compared)} of ${formatCount(requests)} requests` : '';
  return (
    <>
      <dl class="headlines">
        <div>
          <dt>Estimated cost</dt>
          <dd>
            <strong>{cost ? describeCostChange(cost) : 'Not known'}</strong>
            {cost
              ? `${formatUsd(cost.chosen_usd)} against ${formatUsd(cost.default_usd)}${describeCoverage(cost.requests)}`
              : 'The price of the chosen or the default model is missing.'}
          </dd>
        </div>
        <div>
          <dt>Estimated quality</dt>
          <dd>
            <strong>{quality ? describeQualityChange(quality) : 'Not known'}</strong>
            {quality
              ? `${toPoints(quality.chosen)} against ${toPoints(quality.default)} points out of 100` +
                describeCoverage(quality.requests)
              : 'No answers have been scored yet.'}
          </dd>
        </div>
      </dl>
      <dl class="facts">
        <div>
          <dt>Requests routed</dt>
          <dd>{formatCount(requests)}</dd>
        </div>
        <div>
          <dt>Scores requested</dt>
          <dd>{formatCount(scores.requested)}</dd>
        </div>
        <div>
          <dt>Scores received</dt>
          <dd>{formatCount(scores.received)}</dd>
        </div>
      </dl>
      <p class="note">
        Both sides are the node's estimates at the time of each request. Costs exclude judging, retries and cache
        discounts. The margin is two standard deviations.
      </p>
    </>
  );
}

const toPoints = (quality: number): string => (100 * quality).toFixed(1);

function describeCostChange({ chosen_usd: chosen, default_usd: baseline }: NonNullable<UsageReport['cost']>): string {
  if (baseline === 0) return chosen === 0 ? 'The same' : `${formatUsd(chosen)} more`;
  const ratio = chosen / baseline;
  if (Math.abs(ratio - 1) < 0.005) return 'The same';
  if (ratio >= 2) return `${ratio.toFixed(1)} times as much`;
  return ratio < 1 ? `${formatPercent(1 - ratio)} less` : `${formatPercent(ratio - 1)} more`;
}

function describeQualityChange(quality: NonNullable<UsageReport['quality']>): string {
  const difference = quality.chosen - quality.default;
  const [size, margin] = [toPoints(Math.abs(difference)), toPoints(2 * quality.difference_sd)];
  if (Number(size) === 0 && Number(margin) === 0) return 'The same';
  return `${difference < 0 ? '−' : '+'}${size} ± ${margin} points`;
}
