/** Command-line options of the crash test. */
import { outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { canTrace } from '@secagg/testbed/power/strace';

const command = () =>
  toolCommand(
    'crash-test',
    'Runs rounds with a coordinator and six or seven nodes, four of which form a 2-of-4 committee. The processes are ' +
      'killed with SIGKILL, at named crash points and at arbitrary times, and then restarted. ' +
      'Exits with status 0 if nothing was lost or duplicated.',
  )
    .option(
      '--kills <n>',
      'number of random kills (default: 500, or 0 with --matrix, --soak or --store-faults)',
      wholeNumber(0, 999_999_999),
    )
    .option('--store-faults <n>', 'number of locks and failed commits on the databases', wholeNumber(0, 999_999_999), 0)
    .option('--matrix', 'kill once at every named crash point', false)
    .option(
      '--soak <minutes>',
      'instead of killing processes, run twelve nodes that join, leave and rotate keys during rounds, ' +
        'and check that resource usage stays bounded',
      wholeNumber(1, 10_000),
    )
    .option('--seed <s>', 'seed that determines the faults (default: a new seed, which is printed)')
    .option('--only <text>', 'restrict --matrix to points whose role and name contain this text')
    .option('--power-loss', 'also discard unsynced writes when a process is killed at a point (requires strace)', false)
    .option('--list', 'list the named crash points and exit', false)
    .option('--json <file>', 'write the report as JSON', outputFile)
    .option('--verbose', 'log every fault', false)
    .option('--keep', 'keep databases and logs even if the test passes', false);

/** @throws CommanderError after printing the usage error */
export function parseCommandLine(args: readonly string[]) {
  const program = command().parse([...args], { from: 'user' });
  const given = program.opts();
  if (given.only !== undefined && !given.matrix) program.error('error: --only requires --matrix');
  if (given.powerLoss && !canTrace())
    program.error('error: --power-loss requires strace and permission to trace processes');
  return {
    ...given,
    kills: given.kills ?? (given.matrix || given.soak !== undefined || given.storeFaults > 0 ? 0 : 500),
    seed: given.seed ?? String(Date.now()),
  };
}
export type CrashTestCommand = ReturnType<typeof parseCommandLine>;
