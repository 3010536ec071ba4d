/** Compares the cost and quality of the routed requests with always using the default model. */
import { type UsagePeriod, type UsageReport } from '@secagg/client';
import { type Polled } from '../api/request';
import { formatCount, formatPercent, formatUsd } from '../parts/format';
import { Empty, Fact, Loaded, Panel } from '../parts/panel';
import { Select } from '../parts/select';
import { Table } from '../parts/table';
import {
  describeCostChange,
  describeRatio,
  formatGain,
  formatPoints,
  selectOutcome,
  summarise,
  toPoints,
} from './savings-summary';

const PERIODS: Record<UsagePeriod, string> = { day: 'Last 24 hours', week: 'Last 7 days', month: 'Last 30 days' };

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
  if (report.requests === 0)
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
  const { cost, quality } = selectOutcome(report);
  return (
    <>
      <p class="answer">{summarise(report)}</p>
      {report.preview ? (
        <p class="fact">
          <strong>This is a preview.</strong> Only scored requests leave the default model
          {report.cost ? `, and your actual bill is ${formatUsd(report.cost.chosen_usd)}` : ''}. Remove the setting{' '}
          <code>preview</code> to start routing.
        </p>
      ) : null}
      <div class="figures">
        <dl class="headlines">
          <Fact name={report.preview ? 'Expected cost' : 'Billed cost'}>
            <strong>{cost ? describeCostChange(cost) : 'Not known'}</strong>
            {cost
              ? `${formatUsd(cost.chosen_usd)}, against an estimated ${formatUsd(cost.default_usd)} with the default model.`
              : 'The price of the chosen or the default model is missing.'}
            {listCostNotes(report).map((note) => ` ${note}`)}
          </Fact>
          <Fact name="Quality">
            <strong>
              {quality?.measured
                ? formatGain(quality.chosen - quality.default, quality.difference_sd)
                : 'Not known yet'}
            </strong>
            {quality?.measured ? `${toPoints(quality.chosen)} against ${toPoints(quality.default)} out of 100. ` : ''}
            {describeScores(report)}
          </Fact>
        </dl>
        <Forecasts report={report} />
      </div>
      <p class="note">
        Quality is estimated from scored requests whose model was drawn at random, with a 95% interval.
        {quality ? ` It covers ${formatCount(quality.requests)} of ${formatCount(report.requests)} requests.` : ''} It
        excludes later turns of conversations, failed calls, and requests that cannot be scored.
      </p>
    </>
  );
}

function listCostNotes({ cost, requests }: UsageReport): string[] {
  if (!cost) return [];
  const notes: [amount: unknown, describe: (usd: string) => string][] = [
    [cost.judge_usd, (usd) => `The judge accounts for ${usd}.`],
    [cost.unbilled_usd, (usd) => `${usd} is predicted, because no cost has been reported for it.`],
    [cost.excess_usd, (usd) => `Spending exceeded the ceiling by ${usd}.`],
    [cost.uncompared_usd, (usd) => `Reported costs of ${usd} lack a priced default model or a known ranking.`],
  ];
  // Amounts below 1% of the bill are mostly calls in progress.
  const shown = notes.flatMap(([usd, describe]) =>
    typeof usd === 'number' && usd > 0.01 * cost.chosen_usd ? describe(formatUsd(usd)) : [],
  );
  const coverage = `The comparison covers ${formatPercent(cost.requests / requests)} of the requests.`;
  return cost.requests < 0.99 * requests ? [...shown, coverage] : shown;
}

function describeScores({ quality, scores: { requested, received } }: UsageReport): string {
  const usable = quality?.scores ?? 0;
  const hint = usable === 0 && received > 0 ? ' A score counts only if its report repeats the ranking id.' : '';
  return `${formatCount(usable)} usable scores, of ${formatCount(requested)} requested.${hint}`;
}

/** Shows the two nearest ceilings on each side of the present cost, and no ceiling. */
function Forecasts({ report }: { report: UsageReport }) {
  const { forecasts = [], max_cost_ratio: ceiling } = report;
  const { cost } = selectOutcome(report);
  if (forecasts.length === 0 || !cost) return null;
  const others = forecasts.filter(({ max_cost_ratio: other }) => other !== null && other !== ceiling);
  const cheaper = others.filter(({ cost_ratio: ratio }) => ratio < cost.chosen_usd / cost.default_usd);
  const rows = [...cheaper.slice(-2), ...others.slice(cheaper.length).slice(0, 2), ...forecasts.slice(-1)];
  return (
    <div>
      <Table
        panel="savings"
        rows={rows}
        keyOf={({ max_cost_ratio: ratio }) => String(ratio)}
        columns={[
          { title: 'With a ceiling of', kind: 'head', cell: ({ max_cost_ratio: ratio }) => ratio ?? 'none' },
          { title: 'Expected cost', kind: 'number', cell: ({ cost_ratio: ratio }) => describeRatio(ratio) },
          { title: 'Expected points', kind: 'number', cell: ({ gain, gain_sd: sd }) => formatPoints(gain, sd) },
        ]}
      />
      <p class="note">
        Your ceiling (<code>maxCostRatio</code>) is {typeof ceiling === 'number' ? ceiling : 'not set'}.
      </p>
    </div>
  );
}
