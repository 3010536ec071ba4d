/** Command-line options of the `routing` scenario when it replays outcomes from a file. */
import { numberBetween, wholeNumber } from '@secagg/sandbox/command-line';
import { studyCommand } from '../publish';

const files = (file: string, before: readonly string[]): string[] => [...before, file];

const command = () =>
  studyCommand('routing --input FILE', 'Measures routing regret by replaying real outcomes.')
    .option(
      '--input <file>',
      'CSV of real outcomes (repeatable). Either one row per prompt and model, with the columns prompt, task, ' +
        'model, score, input_tokens, output_tokens, cost_usd; or one row per request, with the columns model, task, ' +
        'success, latency_s, cost_usd, context_tokens, generated_tokens',
      files,
      [],
    )
    .option('--coarse <file>', 'like --input, but truncates task names at the first underscore', files, [])
    .option('--routers <n>', 'number of routers; one of them joins halfway through', wholeNumber(5, 10_000), 40)
    .option('--rounds <k>', 'number of rounds', wholeNumber(2, 1000), 6)
    .option('--requests <r>', 'requests per router per round', wholeNumber(1, 1000), 1000)
    .option(
      '--success-worth <usd>',
      'value of a correct answer in USD, which the regret weighs against its cost',
      numberBetween(0, 1e6),
      0.1,
    )
    .option('--worlds <w>', 'number of independent trials, used for means and standard errors', wholeNumber(1, 100), 5)
    .option(
      '--draw-noise',
      'sample the noise instead of running the protocol (faster, but sums are not verified)',
      false,
    );

/** @throws CommanderError after printing the usage error */
export function parseReplayCommand(args: readonly string[]) {
  const given = command()
    .parse([...args], { from: 'user' })
    .opts();
  return { ...given, successWorthUsd: given.successWorth };
}
export type ReplayCommand = ReturnType<typeof parseReplayCommand>;
