/** Compares the cost and quality of the routed requests with always using the default model. */
import { type UsagePeriod, type UsageReport } from '@secagg/client';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatCount, formatPercent, formatUsd } from '@secagg/dashboard/parts/format';
import { Empty, Fact, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { Select } from '@secagg/dashboard/parts/select.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import {
  describeCostChange,
  describeRatio,
  formatGain,
  formatPoints,
  formatTitle,
  isActionable,
  selectForecasts,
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
    title={formatTitle(usage.data?.default_models)}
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
  const isKnown = quality?.measured && isActionable(quality.chosen - quality.default, quality.difference_sd);
  return (
    <>
      <p class="answer">{summarise(report)}</p>
      {report.preview ? (
        <p class="fact">
          <strong>This is a preview.</strong> Only scored requests leave the default model
          {report.cost
            ? `, and your actual bill is ${formatUsd(report.cost.chosen_usd + (report.cost.uncompared_usd ?? 0))}`
            : ''}
          . Remove the setting <code>preview</code> to start routing.
        </p>
      ) : null}
      <div class="figures">
        <dl class="headlines">
          <Fact name={report.preview ? 'Expected cost' : 'Billed cost'}>
            <strong>{cost ? describeCostChange(cost) : 'Not known'}</strong>
            {cost
              ? `${formatUsd(cost.chosen_usd)}, against an estimated ${formatUsd(cost.default_usd)} with the default model.`
              : report.cost
                ? 'Too few bills have been reported for a comparison.'
                : 'The price of the chosen or the default model is missing.'}
            {listCostNotes(report).map((note) => ` ${note}`)}
          </Fact>
          <Fact name="Quality">
            <strong>
              {isKnown ? formatGain(quality.chosen - quality.default, quality.difference_sd) : 'Not known yet'}
            </strong>
            {isKnown ? `${toPoints(quality.chosen)} against ${toPoints(quality.default)} out of 100. ` : ''}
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
    [cost.uncompared_usd, (usd) => `Reported costs of ${usd} are not compared.`],
  ];
  // Amounts below 1% of the bill are mostly calls in progress.
  const shown = notes.flatMap(([usd, describe]) =>
    typeof usd === 'number' && usd > 0.01 * cost.chosen_usd ? describe(formatUsd(usd)) : [],
  );
  const coverage = `The comparison covers ${formatPercent(cost.requests / requests)} of the requests.`;
  const reason = 'A request is compared once the default model has billed five of its kind.';
  if (cost.requests >= 0.99 * requests) return shown;
  return [...shown, ...(cost.requests > 0 ? [coverage] : []), ...(cost.unmeasured_requests ? [reason] : [])];
}

function describeScores({ quality, scores: { requested, received } }: UsageReport): string {
  const usable = quality?.scores ?? 0;
  const hint = usable === 0 && received > 0 ? ' A score counts only if its report repeats the ranking id.' : '';
  return `${formatCount(usable)} usable scores, of ${formatCount(requested)} requested.${hint}`;
}

function Forecasts({ report }: { report: UsageReport }) {
  const [rows, ceiling] = [selectForecasts(report), report.max_cost_ratio];
  if (rows.length === 0) return null;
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
