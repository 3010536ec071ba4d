/** Command-line options of the `accuracy` scenario. */
import { MIN_PARTICIPANTS } from '@secagg/fixtures/noisy-round';
import { numberFrom, wholeNumber } from '@secagg/sandbox/command-line';
import { studyCommand } from '../publish';

/** @throws CommanderError after printing the usage error */
export function parseAccuracyOptions(args: readonly string[]) {
  const command = studyCommand('accuracy', "Measures the errors of a new fleet's signal.")
    .option(
      '--input <file>',
      'CSV with the columns model, task, success, latency_s, cost_usd, context_tokens, generated_tokens ' +
        '(default: generated heavy-tailed traffic)',
    )
    .option('--routers <n>', 'number of routers (default: 6, or 40 with --sweep)', wholeNumber(4, 10_000))
    .option('--requests <n>', 'requests to which each model–task pair is resampled', wholeNumber(1, 1_000_000), 4800)
    .option('--uneven', 'study the recommended fleet with 12 models and uneven traffic, without and with an attacker')
    .option('--recorded <dir>', 'with --uneven, read clients.csv and latencies.csv (default: generated traffic)')
    .option('--owners <one|several>', 'with --uneven, how many organisations own the routers (default: several)')
    .option('--traffic <factor>', "with --uneven, multiply each router's volume (default: 1)", numberFrom(0, 1000))
    .option('--scored <share>', 'with --uneven, share of requests with a score (default: 0.02)', numberFrom(0, 1))
    .option(
      '--scored-up-to <share>',
      'with --uneven, give each router its own share, between --scored and this one',
      numberFrom(0, 1),
    )
    .option(
      '--max-scores-per-pair <n>',
      'with --uneven, the signed limit on scores (default: 250, and 2500 removes it)',
      wholeNumber(1, 1_000_000),
    )
    .option(
      '--scores-per-pair <n>',
      "with --uneven, the nodes' scoresPerPair (default: 250)",
      wholeNumber(0, 1_000_000),
    )
    .option(
      '--period-days <n>',
      'with --uneven, run twelve weeks of rounds with this period, without and with carried totals',
      wholeNumber(1, 6),
    )
    .option('--logs <dir>', "with --period-days, read each router's volumes from one CSV file of its calls")
    .option(
      '--sweep',
      'run the rows of --input through rounds with the input signals at five epsilons; ' +
        'implied by --markdown and --svg',
    )
    .option(
      '--repetitions <r>',
      'rounds per data point (default: 200, or 10 with --sweep), or fleets with --uneven (default: 100)',
      wholeNumber(1, 1000),
    )
    .parse([...args], { from: 'user' });
  const options = command.opts();
  const isGiven = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  // Only the sweep can study a file with fewer routers than a new fleet needs.
  const isSmall = isGiven('input') && !isGiven('requests') && (options.routers ?? Infinity) < MIN_PARTICIPANTS;
  const sweep = isSmall || ['sweep', 'markdown', 'svg'].some(isGiven);
  const { routers = sweep ? 40 : 6, repetitions = sweep ? 10 : options.uneven ? 100 : 200 } = options;
  if (
    !options.uneven &&
    ['recorded', 'owners', 'traffic', 'scored', 'scoredUpTo', 'scoresPerPair', 'maxScoresPerPair'].some(isGiven)
  )
    command.error('error: --recorded, --owners, --traffic and the options for scores require --uneven');
  if (isGiven('periodDays') && !options.uneven) command.error('error: --period-days requires --uneven');
  if (isGiven('logs') && (!isGiven('periodDays') || ['recorded', 'routers'].some(isGiven)))
    command.error('error: --logs requires --period-days, and does not accept --recorded or --routers');
  if (options.scoredUpTo !== undefined && options.scored === 0)
    command.error('error: --scored-up-to requires a --scored above 0');
  if (options.uneven && (sweep || ['input', 'requests'].some(isGiven)))
    command.error('error: --uneven does not accept --input, --requests, --sweep or the options that imply --sweep');
  if (options.uneven && routers <= MIN_PARTICIPANTS)
    command.error(`error: --uneven needs at least ${MIN_PARTICIPANTS + 1} routers, got ${routers}`);
  if (options.owners !== undefined && !['one', 'several'].includes(options.owners))
    command.error(`error: --owners must be one or several, got ${options.owners}`);
  if (sweep && (options.input === undefined || isGiven('requests')))
    command.error('error: --sweep and the options that imply it require --input, and do not accept --requests');
  if (!sweep && routers < MIN_PARTICIPANTS)
    command.error(
      `error: a new fleet needs at least ${MIN_PARTICIPANTS} routers, got ${routers}; add --sweep for fewer`,
    );
  return { ...options, sweep, routers, repetitions };
}

export type AccuracyOptions = ReturnType<typeof parseAccuracyOptions>;
