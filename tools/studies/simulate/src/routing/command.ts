import { basename, extname } from 'node:path';
import { DOCUMENTED_EPSILONS, publish, table } from '../publish';
import { type ReplayCommand } from './options';
import { readOutcomes } from './read-outcomes';
import { EPSILONS } from './run-policy';
import {
  type Estimate,
  type InputReport,
  type PolicyReport,
  type ReplayInput,
  replayReport,
  type ReplayReport,
} from './report';
import { linearAxis, logAxisWithTicks } from '../plot/axis';
import { drawSheet, type Panel, type Series } from '../plot/panel';

/**
 * Replays the outcomes in the input files.
 * @returns the exit status, which is 2 for invalid input
 */
export const runReplay = (command: ReplayCommand): 0 | 2 =>
  publish(
    'value',
    command,
    () => {
      const { input, coarse } = command;
      const all = [...input.map((file) => read(file, false)), ...coarse.map((file) => read(file, true))];
      return replayReport(all, command, (what) => console.error(what));
    },
    (report, forDocument) => replayTables(forDocument ? selectDocumentedRows(report) : report),
    replayPlot,
  );

const read = (file: string, coarse: boolean): ReplayInput => ({
  name: basename(file, extname(file)),
  coarse,
  ...readOutcomes(file, { coarse }),
});

/** Plots regret against epsilon, with one row of panels per input. */
const FEDERATED = '#0b5fa5';
const LOCAL = '#d1495b';
const POOLED = '#2a9d8f';
const ALWAYS = '#888';

type Value = (policy: PolicyReport) => Estimate;

function series({ policies }: InputReport, value: Value): Series[] {
  /** Draws a policy that does not depend on epsilon as a horizontal line. */
  const level = (policy: PolicyReport | undefined, colour: string, dashed = false): Series[] =>
    policy ? [{ colour, dashed, points: EPSILONS.map((epsilon) => [epsilon, value(policy).mean] as const) }] : [];
  const always = policies.filter(({ knows }) => knows === 'always');
  const best = always.reduce((a, b) => (value(b).mean < value(a).mean ? b : a));
  const federated = policies.filter(({ knows }) => knows === 'federated');
  const found = (knows: PolicyReport['knows']) => policies.find((policy) => policy.knows === knows);
  return [
    ...level(best, ALWAYS, true),
    ...level(found('local'), LOCAL),
    ...level(found('pooled'), POOLED),
    {
      colour: FEDERATED,
      points: federated.map((policy) => [policy.epsilon as number, value(policy).mean] as const),
      bars: federated.map((policy) => value(policy).standardError),
    },
  ];
}

function panel(title: string, note: string, input: InputReport, value: Value): Panel {
  const lines = series(input, value);
  const values = lines.flatMap(({ points, bars }) => points.map(([, y], i) => (y ?? 0) + (bars?.[i] || 0)));
  return {
    title,
    note,
    x: logAxisWithTicks(EPSILONS),
    xLabel: 'total epsilon',
    y: linearAxis(values),
    tick: String,
    series: lines,
  };
}

export const replayPlot = (report: ReplayReport): string =>
  drawSheet({
    title: `Regret on real outcomes against epsilon: ${report.routers} routers, ${report.rounds * report.requestsPerRound} requests each`,
    rows: report.inputs.map((input) => ({
      title: formatTitle(input),
      panels: [
        panel('all routers', 'regret per request', input, ({ regret }) => regret),
        panel('a router that joins late', 'in its first round', input, ({ lateRegret }) => lateRegret),
        panel('a new best model', 'after its release', input, ({ newModelRegret }) => newModelRegret),
      ],
    })),
    legend: [
      { text: 'local only', colour: LOCAL },
      { text: 'federated (± s.e.)', colour: FEDERATED },
      { text: 'pooled in plaintext', colour: POOLED },
      { text: 'best fixed model', colour: ALWAYS, dashed: true },
    ],
    perLine: 4,
  });

/**
 * Reduces a report to the rows shown in the documentation: selected epsilons, only the best fixed-model baseline, and
 * each input once. The plot still uses the full report.
 */
export function selectDocumentedRows(report: ReplayReport): ReplayReport {
  const names = report.inputs.map(({ name }) => name);
  const different = report.inputs.filter(({ name }, i) => names.indexOf(name) === i);
  const inputs = different.map((input) => {
    const always = input.policies.filter(({ knows }) => knows === 'always').map(({ regret }) => regret.mean);
    const policies = input.policies.filter(
      ({ knows, epsilon, regret }) =>
        knows !== 'oracle' &&
        (knows !== 'always' || regret.mean === Math.min(...always)) &&
        (epsilon === undefined || DOCUMENTED_EPSILONS.includes(epsilon)),
    );
    return { ...input, policies };
  });
  return { ...report, inputs };
}

/** Formats the report as Markdown tables. */
export const replayTables = (report: ReplayReport): string =>
  [
    `${report.routers} routers (one of them joins halfway through), ` +
      `${report.rounds} rounds, ${report.requestsPerRound} requests per router per round, ` +
      `one success worth USD ${report.successWorthUsd}; means over ${report.worlds} trials, with standard errors.`,
    pricesTable(report.inputs[0]),
    ...report.inputs.map(inputTable),
  ].join('\n\n') + '\n';

const formatTitle = ({ name, coarse }: Pick<InputReport, 'name' | 'coarse'>): string =>
  coarse ? `${name}, coarser tasks` : name;

/** Tabulates the privacy cost and noise, which are the same for every input. */
function pricesTable({ policies }: InputReport): string {
  const prices = policies.filter(({ knows }) => knows === 'federated');
  return table(
    ['total epsilon', 'epsilon per request', 'noise on a count'],
    prices.map(({ epsilon, epsilonOfRound, countNoise }) => [
      String(epsilon),
      epsilonOfRound?.toPrecision(2) ?? '',
      `±${countNoise?.toPrecision(2)}`,
    ]),
  );
}

function inputTable(input: InputReport): string {
  const models = input.models.map(
    ({ model, score, costUsd }) =>
      `\`${model}\` succeeds at ${percent(score)} for USD ${(1000 * costUsd).toPrecision(2)}`,
  );
  return [
    `### ${formatTitle(input)}`,
    `${input.rows} rows, ${input.tasks} tasks, ${input.keys} keys, ` +
      `${Math.round(input.requestsPerKey)} requests per key in total. ` +
      `${models.join(', ')} per 1000 requests. ` +
      `The new model is \`${input.newModel}\`.`,
    table(
      [
        'routing data',
        'regret',
        'reduction from local',
        'success',
        'USD per 1000',
        'late router, its first round',
        'new model, after release',
      ],
      input.policies.map((policy) => [
        formatPolicy(policy),
        formatEstimate(policy.regret),
        less(policy, policy.againstLocal),
        percent(policy.success.mean),
        policy.costPer1000Usd.mean.toPrecision(2),
        formatEstimate(policy.lateRegret),
        formatEstimate(policy.newModelRegret),
      ]),
    ),
  ].join('\n\n');
}

function formatPolicy({ knows, model, epsilon }: PolicyReport): string {
  if (knows === 'always') return `none: always \`${model}\``;
  return {
    oracle: 'true success rates',
    local: 'local only',
    federated: `federated, epsilon ${epsilon}`,
    pooled: 'pooled in plaintext',
  }[knows];
}

const formatEstimate = ({ mean, standardError }: Estimate): string => `${fixed(mean)}${plusMinus(standardError)}`;

const less = ({ knows }: PolicyReport, { mean, standardError }: Estimate): string =>
  knows === 'federated' || knows === 'pooled' ? `${fixed(-mean)}${plusMinus(standardError)}` : '';

const plusMinus = (standardError: number): string =>
  Number.isFinite(standardError) ? ` ±${fixed(standardError)}` : '';

/** Formats a number with four decimals, avoiding negative zero. */
const fixed = (value: number): string => value.toFixed(4).replace(/^-(0\.0*)$/, '$1');

const percent = (value: number): string => `${(100 * value).toFixed(1)}%`;
