/** The command line of the build scripts. Invalid arguments result in exit status 2. */
import { Command } from 'commander';

export const scriptCommand = (name, description) =>
  new Command(name)
    .description(description)
    .showHelpAfterError('(run with --help for usage)')
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2));
