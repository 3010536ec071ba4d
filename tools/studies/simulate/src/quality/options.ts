/** Command-line options of the `quality` scenario. */
import { SCORED_SHARE } from '@secagg/routing';
import { DEFAULT_ROUND_PLAN, getAdaptiveMinimum } from '@secagg/schema';
import { numberFrom, oneOf, outputFile, toolCommand, wholeNumber } from '@secagg/testbed/command-line';
import { FOLDS } from './read-workload';

/** Returns whether the arguments select this scenario, which has its own options. */
export const isQuality = (args: readonly string[]): boolean =>
  args.some((arg, i) => arg === '--scenario=quality' || (arg === '--scenario' && args[i + 1] === 'quality'));

const command = () =>
  toolCommand('simulate --scenario quality', 'Measures the quality and cost of routing alone and with a fleet.')
    .requiredOption('--data <dir>', 'directory with models.json and open.jsonl.gz')
    .option('--test <file>', 'test prompts in the format of open.jsonl.gz (default: one fold of that file)')
    .option('--fold <k>', 'the quarter of the prompts to hold out without --test', wholeNumber(0, FOLDS - 1), 0)
    .option('--routers <n>', 'number of routers', wholeNumber(5, 1000), 40)
    .option('--min-participants <k>', 'minimum routers per round (default: as in a new fleet)', wholeNumber(3, 1000))
    .option('--tracked <n>', 'routers that compute their own priors and are measured', wholeNumber(1, 1000), 6)
    .option('--requests <r>', 'requests per router and round', wholeNumber(1, 10_000), 1000)
    .option('--rounds <k>', 'number of rounds, six hours apart', wholeNumber(0, 112), 28)
    .option('--epsilon <e>', 'privacy cost of a round', numberFrom(0.01, 10), DEFAULT_ROUND_PLAN.epsilon as number)
    .option('--scored <p>', 'share of answers that are scored', numberFrom(0, 1), SCORED_SHARE as number)
    .option('--wrong-scores <p>', 'share of scores that are inverted', numberFrom(0, 1), 0)
    .option('--default-model <name>', "the operator's default model (default: the one priced like gpt-4o-mini)")
    .option('--without <names>', 'models to omit, separated by commas')
    .option('--prefer <name>', 'the dial of /v1/rank (default: balanced)', oneOf('quality', 'balanced', 'cost'))
    .option('--answer-usd <x>', 'value of a correct answer in the net result', numberFrom(1e-6, 1e6), 0.1)
    .option('--seed <s>', 'seed for traffic, exploration and noise (default: random)')
    .option('--json <file>', 'write the results as JSON', outputFile)
    .option('--svg <file>', 'write the plot of cost against quality', outputFile)
    .option('--scenario <name>');

/** @throws CommanderError after printing the usage error */
export function parseQualityOptions(args: readonly string[]) {
  const program = command().parse([...args], { from: 'user' });
  const { scenario: _scenario, without, ...options } = program.opts();
  const { routers, minParticipants = Math.max(5, getAdaptiveMinimum(routers)) } = options;
  if (minParticipants > routers) program.error(`error: --min-participants must not exceed --routers (${routers})`);
  return { ...options, minParticipants, without: without?.split(',').map((name) => name.trim()) ?? [] };
}
export type QualityOptions = ReturnType<typeof parseQualityOptions>;
