/** The `backup` and `restore` commands, which run on the same machine as the service. */
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { InvalidArgumentError } from 'commander';
import { makeBackup, restoreBackup } from '../backup/data-directory';
import { command } from './command';
import { UsageError } from '../base/output';
import { count, nonNegative, parseText } from '../base/parse';
import { deferStopSignals } from '../base/stop-signals';
import { OPERATION_FORMS } from '../terminal/forms/operations';
import { several, withRole } from '../base/parameter-roles';
import { NO_TARGET } from '../target/scope';
import { checkOutputFile } from '../base/files';

/** Loads the driver on demand, because it would slow down the start of every other command. */
const loadPostgres = () => import('../backup/postgres');

const backupPaths = withRole(
  (_, words, index) => ({ kind: index === 0 && !words.has('postgres') ? 'place' : 'output' }),
  several(parseText),
);
const restorePaths = withRole((_, _words, index) => ({ kind: index === 0 ? 'input' : 'place' }), several(parseText));

export const backupCommand = () =>
  command(
    'backup',
    'write a consistent snapshot of a running or stopped coordinator or router-node to a file; excludes ' +
      'votes and epoch secrets',
    OPERATION_FORMS.backup,
    (words) => (words.has('postgres') ? { installed: ['coordinator'], sources: [], kind: 'database' } : NO_TARGET),
  )
    .usage('<dataDir> <file>  |  backup --postgres <file>')
    .argument('<paths...>', "the service's data directory, and the backup file to create (mode 0600)", backupPaths)
    .option('--postgres', 'back up the PostgreSQL database in DATABASE_URL; requires pg_dump on PATH')
    .action(async (paths, { postgres }, _output, target) => {
      const file = checkOutputFile(requirePaths(postgres ? ['file'] : ['dataDir', 'file'], paths)[paths.length - 1]);
      return postgres
        ? (await loadPostgres()).backUpPostgres(target, file)
        : deferStopSignals(() => makeBackup(paths[0], file));
    });

export const restoreCommand = () =>
  command(
    'restore',
    'restore a backup into an empty data directory or database; the service compensates for lost state ' +
      'when it starts',
    OPERATION_FORMS.restore,
    (words) => ({ sources: [], kind: words.has('postgres') ? 'database' : 'restores' }),
  )
    .usage('<file> <dataDir>  |  restore --postgres <file>')
    .argument('<paths...>', "a file written by secagg backup, and the service's data directory", restorePaths)
    .option(
      '--postgres',
      "restore a coordinator's backup of either database into the empty PostgreSQL database in DATABASE_URL; a backup of PostgreSQL requires pg_restore and psql on PATH",
    )
    .option(
      '--assume-spent-rho <rho>',
      'router-node only: maximum rho spent since the backup (default: the whole budget)',
      nonNegative,
    )
    .option(
      '--assume-rounds <count>',
      'coordinator only: maximum number of rounds per cluster since the backup (default: as many as the ' +
        'elapsed time allows)',
      parseRoundLimit,
    )
    .action(async (paths, { postgres, assumeSpentRho: rho, assumeRounds: rounds }, _output, target) => {
      // Convert to the ledger's units, rounding up.
      const units = rho === undefined || rho === 0 ? rho : rhoToBudgetUnits(rho) + 1;
      return postgres
        ? (await loadPostgres()).restorePostgres(target, ...requirePaths(['file'], paths), { units, rounds })
        : deferStopSignals(() => restoreBackup(...requirePaths(['file', 'dataDir'], paths), { units, rounds }));
    });

/** Parties reject a larger jump in round numbers. */
const MAX_ROUNDS = 1_000_000;
const parseRoundLimit = (text: string): number => {
  const rounds = count(text);
  if (rounds > MAX_ROUNDS) throw new InvalidArgumentError(`It must be at most ${MAX_ROUNDS}.`);
  return rounds;
};

/** Returns the paths after checking that there is exactly one per name. */
function requirePaths<const Names extends readonly string[]>(
  names: Names,
  paths: readonly string[],
): { [Name in keyof Names]: string } {
  if (paths.length !== names.length)
    throw new UsageError(
      `expected ${names.map((name) => `<${name}>`).join(' ')}, found ${paths.length} (use --help to list the options)`,
    );
  return paths as { [Name in keyof Names]: string };
}
