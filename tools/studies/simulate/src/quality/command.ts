/** Runs the `quality` scenario and writes its table and plot. */
import { type PolicyResult } from '@secagg/sandbox/quality/workload';
import { renderSvg } from '../plot';
import { publish, table } from '../publish';
import { type QualityOptions } from './options';
import { readWorkload } from './read-workload';
import { checkReport } from './report-study';
import { type QualityReport, runStudy } from './study';

export const runQuality = (options: QualityOptions): Promise<number> =>
  options.checkReport
    ? publish('report', options, () => checkReport(readWorkload(options), options), formatAccuracy)
    : publish('quality', options, () => runStudy(readWorkload(options), options), formatTable, drawPlot);

const formatAccuracy = (result: Record<string, number>): string =>
  table(Object.keys(result), [Object.values(result).map((value) => value.toFixed(2))]);

const formatTable = (report: QualityReport): string =>
  [
    formatPolicies(report),
    `all traffic while learning, compared with the default model:\n${formatTraffic(report)}`,
    'Means are shown with their standard errors.',
  ].join('\n\n');

const formatTraffic = ({ policies }: QualityReport): string =>
  table(
    ['policy', 'correct', 'net', 'bill', 'highest bill of 1,000 requests'],
    Object.entries(policies).flatMap(([name, result]) => {
      if (!('traffic' in result)) return [];
      const { traffic, traffic_se: errors } = result;
      const gains = (['correct_gain', 'net_gain'] as const).map((key) => formatMean(traffic[key], errors[key]));
      return [[name, ...gains, `${traffic.cost_ratio.toFixed(2)}x`, `${traffic.peak_cost_ratio.toFixed(2)}x`]];
    }),
  );

const formatPolicies = ({ policies }: QualityReport): string =>
  table(
    ['policy', 'correct %', 'USD per 1,000', 'net', 'gain over local'],
    Object.entries(policies).map(([name, result]) => [
      'model' in result ? `${name} (${result.model})` : name,
      result.correct.toFixed(1),
      result.usd_per_1000.toFixed(2),
      formatMean(result.net, 'net_se' in result ? result.net_se : undefined),
      'gain' in result && result.gain !== undefined ? formatMean(result.gain, result.gain_se) : '',
    ]),
  );

const formatMean = (mean: number, error: number | undefined): string =>
  error === undefined ? mean.toFixed(1) : `${mean.toFixed(2)} ± ${error.toFixed(2)}`;

/** Plots correctness against cost, on a logarithmic axis. */
function drawPlot({ models, policies: { local, fleet } }: QualityReport): string {
  const toPoint = (name: string, result: PolicyResult, color: string, position: 'left' | 'right' | 'top') => ({
    name,
    value: [Math.max(result.usd_per_1000, 0.001), result.correct],
    itemStyle: { color },
    label: { color, position },
  });
  /** A label moves to the left of its point if it would cover another. */
  const isCrowded = ({ usd_per_1000: usd, correct }: PolicyResult): boolean =>
    models.some(
      (other) => other.usd_per_1000 > usd && other.usd_per_1000 < 4 * usd && Math.abs(other.correct - correct) < 1,
    );
  return renderSvg(750, 460, {
    title: { text: 'Correct answers on held-out prompts', top: 5, textStyle: { fontSize: 15 } },
    grid: { left: 55, right: 30, top: 45, bottom: 50 },
    xAxis: { type: 'log', name: 'USD per 1,000 requests', nameLocation: 'middle', nameGap: 28 },
    yAxis: { scale: true, axisLabel: { formatter: '{value}%' } },
    series: {
      type: 'scatter',
      label: { show: true, formatter: '{b}', fontSize: 11 },
      data: [
        ...models.map((model) => toPoint(model.model, model, '#555', isCrowded(model) ? 'left' : 'right')),
        ...(local ? [toPoint('learning alone', local, '#c2570c', 'left')] : []),
        ...(fleet ? [toPoint('with the fleet', fleet, '#1d5fd1', 'top')] : []),
      ],
    },
  });
}
