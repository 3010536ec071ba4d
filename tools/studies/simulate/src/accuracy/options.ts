/** Command-line options of the `accuracy` scenario. */
import { wholeNumber } from '@secagg/sandbox/command-line';
import { studyCommand } from '../publish';

/** @throws CommanderError after printing the usage error */
export const parseAccuracyOptions = (args: readonly string[]) =>
  studyCommand('accuracy', 'Measures accuracy as a function of epsilon on your own requests.')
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
    .parse([...args], { from: 'user' })
    .opts();

export type AccuracyOptions = ReturnType<typeof parseAccuracyOptions>;
