/** Command-line options of the fuzzer. */
import { numberFrom, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';

const command = () =>
  toolCommand(
    'fuzz',
    'Sends mutated messages to every decoder, role and HTTP route, and checks that each is either accepted ' +
      'or rejected with a problem code.',
  )
    .option('--inputs <n>', 'total number of inputs across all targets', wholeNumber(1, 1e9), 1_000_000)
    .option('--seed <s>', 'seed that determines the inputs (default: a new seed, which is printed)')
    .option('--routes <p>', 'fraction of inputs to send over HTTP to a coordinator and a node', numberFrom(0, 1), 0.05)
    .option('--only <text>', 'run only targets whose name contains this text')
    .option(
      '--from <i>',
      'index of the first input per target; combine with --only and --inputs to reproduce a finding',
      wholeNumber(0, 1e9),
      0,
    )
    .option('--slow <ms>', 'report inputs that take longer than this', numberFrom(1, 600_000), 5000)
    .option('--json <file>', 'write the report as JSON', outputFile);

/** @throws CommanderError after printing the usage error */
export function parseCommandLine(args: readonly string[]) {
  const given = command()
    .parse([...args], { from: 'user' })
    .opts();
  return { ...given, seed: given.seed ?? String(Date.now()) };
}
export type FuzzCommand = ReturnType<typeof parseCommandLine>;
