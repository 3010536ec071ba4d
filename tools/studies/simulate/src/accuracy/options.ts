/** Command-line options of the `accuracy` scenario. */
import { outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';

/** Returns whether the arguments select this scenario, which has its own options. */
export const isAccuracy = (args: readonly string[]): boolean =>
  args.some((arg, i) => arg === '--scenario=accuracy' || (arg === '--scenario' && args[i + 1] === 'accuracy'));

const command = () =>
  toolCommand('simulate --scenario accuracy', 'Measures accuracy as a function of epsilon on your own requests.')
    .requiredOption(
      '--input <file>',
      'CSV with the columns model, task, success, latency_s, cost_usd, context_tokens, generated_tokens',
    )
    .option('--routers <n>', 'number of routers; row i is assigned to router i mod n', wholeNumber(4, 10_000), 40)
    .option(
      '--copies <k>',
      'also test the privacy unit "router" on a fleet k times as large (1 to skip)',
      wholeNumber(1, 1000),
      25,
    )
    .option('--repetitions <r>', 'rounds per data point (always 1 for the large fleet)', wholeNumber(1, 1000), 10)
    .option(
      '--expected-requests <n>',
      'requests per router per round that the operator plans for',
      wholeNumber(1, 1_000_000),
      550,
    )
    .option('--seed <s>', 'UNSAFE: derive all randomness, including keys, from this seed')
    .option('--json <file>', 'write the results as JSON', outputFile)
    .option(
      '--markdown <file>',
      'write the tables to a Markdown file (between the markers, if the file exists)',
      outputFile,
    )
    .option('--svg <file>', 'write the plot as SVG', outputFile)
    .option('--scenario <name>');

/** @throws CommanderError after printing the usage error */
export function parseAccuracyOptions(args: readonly string[]) {
  const { scenario: _scenario, ...options } = command()
    .parse([...args], { from: 'user' })
    .opts();
  return options;
}
export type AccuracyOptions = ReturnType<typeof parseAccuracyOptions>;
