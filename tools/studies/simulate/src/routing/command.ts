import { basename, extname } from 'node:path';
import { publish, tabulate } from '../publish';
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
import { drawPanels, type Panel, type Series } from '../plot';

/**
 * Replays the outcomes in the input files.
 * @returns the exit status, which is 2 for invalid input
 */
export function runReplay(command: ReplayCommand): Promise<0 | 2> {
  const read = (files: readonly string[], coarse: boolean): Promise<ReplayInput[]> =>
    Array.fromAsync(files, async (file) => ({
      name: basename(file, extname(file)),
      coarse,
      ...(await readOutcomes(file, { coarse })),
    }));
  const replay = async () =>
    replayReport([...(await read(command.input, false)), ...(await read(command.coarse, true))], command);
  return publish('value', command, replay, replayTables, replayPlot);
}

function createPanel(input: InputReport, note: string, value: (policy: PolicyReport) => Estimate): Panel {
  const list = (knows: PolicyReport['knows']): number[] =>
    input.policies.filter((policy) => policy.knows === knows).map((policy) => value(policy).mean);
  /** Draws the best of the policies that do not depend on epsilon as a horizontal line. */
  const level = (knows: PolicyReport['knows']): number[] => EPSILONS.map(() => Math.min(...list(knows)));
  const series: Series[] = [
    { name: 'local only', colour: '#d1495b', values: level('local') },
    { name: 'federated', colour: '#0b5fa5', values: list('federated') },
    { name: 'pooled in plaintext', colour: '#2a9d8f', values: level('pooled') },
    { name: 'best fixed model', colour: '#888', values: level('always'), dashed: true },
  ];
  return { title: formatTitle(input), note, scale: 'linear', series };
}

/** Plots regret against the total epsilon, with one row of panels per input. */
export const replayPlot = ({ routers, rounds, requestsPerRound, inputs }: ReplayReport): string =>
  drawPanels(
    `Regret per request against total epsilon: ${routers} routers, ${rounds * requestsPerRound} requests each`,
    EPSILONS,
    inputs.flatMap((input) => [
      createPanel(input, 'all routers', ({ regret }) => regret),
      createPanel(input, 'a router that joins late, in its first round', ({ lateRegret }) => lateRegret),
      createPanel(input, 'a new best model, after its release', ({ newModelRegret }) => newModelRegret),
    ]),
  );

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
  return tabulate(prices, {
    'total epsilon': ({ epsilon }) => String(epsilon),
    'epsilon per request': ({ epsilonOfRound }) => epsilonOfRound?.toPrecision(2) ?? '',
    'noise on a count': ({ countNoise }) => `±${countNoise?.toPrecision(2)}`,
  });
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
    tabulate(input.policies, {
      'routing data': formatPolicy,
      regret: ({ regret }) => formatEstimate(regret),
      'reduction from local': formatReduction,
      success: ({ success }) => percent(success.mean),
      'USD per 1000': ({ costPer1000Usd }) => costPer1000Usd.mean.toPrecision(2),
      'late router, its first round': ({ lateRegret }) => formatEstimate(lateRegret),
      'new model, after release': ({ newModelRegret }) => formatEstimate(newModelRegret),
    }),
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

const formatEstimate = ({ mean, standardError }: Estimate): string =>
  Number.isFinite(standardError) ? `${fixed(mean)} ±${fixed(standardError)}` : fixed(mean);

const formatReduction = ({ knows, againstLocal }: PolicyReport): string =>
  knows === 'federated' || knows === 'pooled' ? formatEstimate({ ...againstLocal, mean: -againstLocal.mean }) : '';

/** Formats a number with four decimals, avoiding negative zero. */
const fixed = (value: number): string => value.toFixed(4).replace(/^-(0\.0*)$/, '$1');

const percent = (value: number): string => `${(100 * value).toFixed(1)}%`;
