/**
 * The `fleet hand-over` command, which rotates the authority's key and re-signs all documents so that the old key can
 * be destroyed.
 */
import { command } from './command';
import { handOver } from '../authority/publishing/hand-over';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir } from '../fleet-directory/fleet-options';
import { outputFile } from '../base/parameter-roles';

export const fleetHandOverCommand = () =>
  command(
    'hand-over',
    "rotate the authority's key to a new key endorsed by the current one, and publish the re-signed documents",
    FLEET_FORMS['fleet hand-over'],
  )
    .option(...coordinatorOption)
    .option(
      '--out <file>',
      "write the signed documents to this file instead of publishing them, and do not read the coordinator's roster",
      outputFile,
    )
    .addOption(fleetDir())
    .action(({ coordinator, out }, _output, { fleet }) => fleet.withLock(() => handOver(fleet, coordinator, out)));
