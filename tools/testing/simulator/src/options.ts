/** Command-line options of the simulator. */
import { availableParallelism } from 'node:os';
import { oneOf, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { InvalidArgumentError } from 'commander';
import { calm, type Mix } from './faults/mix';
import { type Order } from './simulation';

const kinds = Object.keys(calm) as (keyof Mix)[];

function kindsIn(text: string): (keyof Mix)[] {
  const named = text.split(',') as (keyof Mix)[];
  if (!named.every((kind) => kinds.includes(kind)))
    throw new InvalidArgumentError(`Expected a comma-separated list of: ${kinds.join(', ')}.`);
  return named;
}

const command = () =>
  toolCommand(
    'simulator',
    'Runs whole fleets on simulated time, network and disks, with faults derived from a seed. ' +
      'Each fleet runs in one process and has a coordinator and six or seven nodes, four of which form a 2-of-4 committee. ' +
      'Exits with status 0 if nothing was lost or duplicated and every service recovered.',
  )
    .option('--seeds <n>', 'number of seeds to run (default: 100, or 1 with --seed)', wholeNumber(1, 999_999_999))
    .option('--seed <s>', 'first seed', wholeNumber(0, 999_999_999))
    .option('--trace', 'print every event', false)
    .option('--without <kinds>', `fault types to disable: ${kinds.join(', ')}`, kindsIn, [])
    .option('--plant [name]', 'inject bugs into the services, one at a time, and run seeds until each is detected')
    .option('--shrink', 'find the faults that are needed to reproduce the failure of --seed', false)
    .option('--soak', 'run one fleet for many rounds and check that its resource usage stays bounded', false)
    .option(
      '--rounds <n>',
      'rounds to run with faults active (default: 1 or 2 depending on the seed, or 200 with --soak)',
      wholeNumber(1, 100_000),
    )
    .option(
      '--changes <n>',
      'run until this many epoch changes have occurred, while nodes leave, are revoked and rejoin, ' +
        'and keys, policies and committees change during open rounds',
      wholeNumber(1, 100_000),
    )
    .option(
      '--scene <name>',
      'scene that every seed runs after the faults stop (see tools/testing/simulator/src/scenes.ts, periods, status and recoveries)',
    )
    .option(
      '--verified',
      'give every fleet proofs without periods, and two forgers (default: every fifth seed without a scene)',
    )
    .option(
      '--policy <name>',
      'recommended or basic: the policy of seeds without --verified (default: recommended for scenes, --soak and odd seeds)',
      oneOf('recommended', 'basic'),
    )
    .option('--workers <n>', 'number of worker processes (default: one per core)', wholeNumber(1, 256))
    .option('--json <file>', 'write the report as JSON', outputFile);

/** @throws CommanderError after printing the usage error */
export function parseCommandLine(args: readonly string[]) {
  const given = command()
    .parse([...args], { from: 'user' })
    .opts();
  const { seed = 1, rounds, changes, scene, verified, policy } = given;
  const { seeds = given.plant ? 200 : given.seed === undefined ? 100 : 1 } = given;
  const mix = Object.fromEntries(given.without.map((kind) => [kind, calm[kind]]));
  const order: Order = { seed, mix, rounds, changes, scene, verified, policy };
  return { ...given, order, seeds, workers: Math.min(seeds, given.workers ?? availableParallelism()) };
}
export type SimulatorCommand = ReturnType<typeof parseCommandLine>;

/** Returns the command that repeats one simulation and prints its events. */
export function formatCommand({ seed, mix, ...rest }: Order): string {
  const flags = Object.entries({ seed, without: Object.keys(mix).join(','), ...rest, trace: true })
    .filter(([, value]) => value !== undefined && value !== '')
    .map(([name, value]) => (value === true ? `--${name}` : `--${name} ${value}`));
  return `npm run simulator -- ${flags.join(' ')}`;
}
