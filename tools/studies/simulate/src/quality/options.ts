/** Command-line options of the `quality` scenario. */
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { SCORED_SHARE } from '@secagg/priors/internal/trial/draw';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal/cost/ceiling';
import { DEFAULT_ROUND_PLAN, getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { numberFrom, oneOf, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { FORGERY_KINDS } from './forged-scores';
import { FOLDS } from './read-workload';

const POLICIES = ['local', 'fleet', 'pooled'] as const;
export type PolicyName = (typeof POLICIES)[number];

const parsePolicies = (text: string): readonly PolicyName[] =>
  text.split(',').map((name) => oneOf(...POLICIES)(name.trim()));

const parseNames = (text: string): readonly string[] => text.split(',').map((name) => name.trim());

const parseCeiling = (text: string): number | 'none' => (text === 'none' ? text : numberFrom(0.001, 1000)(text));

const command = () =>
  toolCommand('simulate --scenario quality', 'Measures the quality and cost of routing alone and with a fleet.')
    .requiredOption('--data <dir>', 'directory with models.json and open.jsonl.gz')
    .option('--test <file>', 'test prompts in the format of open.jsonl.gz (default: one fold of that file)')
    .option('--fold <k>', 'the quarter of the prompts to hold out without --test', wholeNumber(0, FOLDS - 1), 0)
    .option('--routers <n>', 'number of routers', wholeNumber(5, 1000), 40)
    .option('--min-participants <k>', 'minimum routers per round (default: as in a new fleet)', wholeNumber(3, 1000))
    .option(
      '--tracked <n>',
      'routers that compute their own priors and are measured (default: 6)',
      wholeNumber(1, 1000),
    )
    .option('--requests <r>', 'requests per router in six hours', wholeNumber(1, 10_000), 1000)
    .option('--rounds <k>', 'number of six-hour periods', wholeNumber(0, 112), 28)
    .option('--owners <n>', 'the terms of the fleet, as in fleet init', oneOf('one', 'several'), 'several' as const)
    .option('--measures <names>', 'the measures of the fleet, as in fleet init (default: all)', parseNames)
    .option('--fleet-advice <mode>', "the nodes' setting fleetAdvice", oneOf('verify', 'follow'), 'verify' as const)
    .option(
      '--max-cost-ratio <r>',
      "the nodes' spending ceiling, or none",
      parseCeiling,
      INITIAL_MAX_COST_RATIO as number,
    )
    .option('--epsilon <e>', 'privacy cost of a round', numberFrom(0.01, 10), DEFAULT_ROUND_PLAN.epsilon as number)
    .option('--scored <p>', 'share of answers that are scored', numberFrom(0, 1), SCORED_SHARE as number)
    .option('--wrong-scores <p>', 'share of scores that are inverted', numberFrom(0, 1), 0)
    .option('--default-model <name>', "the operator's default model (default: the one priced like gpt-4o-mini)")
    .option('--without <names>', 'models to omit, separated by commas')
    .option('--new-model <name>', 'a model that is available only in the last 8 periods')
    .option('--prefer <name>', 'the dial of /v1/rank (default: balanced)', oneOf('quality', 'balanced', 'cost'))
    .option('--answer-usd <x>', 'value of a correct answer in the net result', numberFrom(1e-6, 1e6), 0.1)
    .option('--malicious <k>', 'routers that send as many false scores as they can', wholeNumber(0, 999), 0)
    .option('--false-failures', 'malicious routers also report their remaining requests as failures')
    .option('--forge <kind>', `replace the scores of every round: ${FORGERY_KINDS}`)
    .option('--policies <names>', 'policies to simulate, separated by commas', parsePolicies, POLICIES)
    .option(
      '--check-report <models>',
      "measure the accuracy of one node's savings report instead",
      oneOf('real', 'equal'),
    )
    .option('--seed <s>', 'seed for traffic, exploration and noise (default: random)')
    .option('--seeds <n>', 'number of runs to average, with consecutive seeds', wholeNumber(1, 1000), 1)
    .option('--json <file>', 'write the results as JSON', outputFile)
    .option('--svg <file>', 'write the plot of cost against quality', outputFile)
    .option('--scenario <name>');

/** @throws CommanderError after printing the usage error */
export function parseQualityOptions(args: readonly string[]) {
  const program = command().parse([...args], { from: 'user' });
  const { scenario: _scenario, without, ...options } = program.opts();
  const { owners, routers } = options;
  const quorum = recommendTerms({ owners, nodes: routers, minParticipants: options.minParticipants });
  const { minParticipants = Math.max(quorum.minParticipants, getAdaptiveMinimum(routers)) } = options;
  if (minParticipants > routers) program.error(`error: --min-participants must not exceed --routers (${routers})`);
  if (options.forge !== undefined && options.malicious > 0)
    program.error('error: --forge cannot be combined with --malicious');
  const others = Math.max(options.malicious, Number(options.forge !== undefined));
  const { tracked = Math.max(1, Math.min(6, routers - others)) } = options;
  if (others > 0 && others + tracked > routers)
    program.error(`error: --malicious plus --tracked (${tracked}) must not exceed --routers (${routers})`);
  return {
    ...options,
    maxCostRatio: options.maxCostRatio === 'none' ? undefined : options.maxCostRatio,
    tracked,
    // Periods raise a lower minimum to three quarters of the routers.
    minParticipants: Math.max(minParticipants, quorum.minParticipants),
    firstMinParticipants: quorum.minParticipants,
    colluders: quorum.colluders,
    without: without === undefined ? [] : parseNames(without),
  };
}
export type QualityOptions = ReturnType<typeof parseQualityOptions>;
