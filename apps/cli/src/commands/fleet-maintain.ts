/** The `fleet maintain` command, which admits preapproved nodes and renews the fleet's documents. */
import { SecaggError } from '@secagg/schema';
import { checkAuthority } from '../fleet-directory/authority-key';
import { command } from './command';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../fleet-directory/fleet-lookup';
import { runPass } from '../authority/maintainer/pass';
import { withPresence } from '../authority/maintainer/presence';
import { ignoreHangup } from '../base/hangup';
import { CommandResult, ExitWithStatus, type CommandOutput } from '../base/output';
import { withCoordinator } from '../requests/clients';
import { EXPIRY_WARNING, createEventOutput, maintainForever } from '../authority/maintainer/loop';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { createCoordinatorOption, fleetDir } from '../fleet-directory/fleet-options';
import { FLEET_RUNNER } from '../target/scope';

export const fleetMaintainCommand = () =>
  command(
    'maintain',
    'keep admitting preapproved nodes, and renewing certificates, policy, roster and freshness',
    FLEET_FORMS['fleet maintain'],
    (words) => (words.has('once') ? { ...FLEET_RUNNER, guardsMaintainer: true } : FLEET_RUNNER),
  )
    .option('--once', 'make one pass and exit, with status 1 if the coordinator is unreachable')
    .option(...createCoordinatorOption((_, words) => ({ kind: words.has('once') ? 'coordinator' : 'destination' })))
    .addOption(fleetDir())
    .action(({ coordinator, once, json }, output, { fleet }) => {
      checkAuthority(fleet);
      const url = coordinatorUrl(coordinator, fleet);
      if (once) return maintainOnce(fleet, url, output, json);
      // The directory is changed synchronously, so a handler never interrupts a change.
      for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(0));
      const events = createEventOutput(output, json);
      ignoreHangup(events.err);
      return withPresence(fleet, events, () => maintainForever(fleet, coordinator, events));
    });

async function maintainOnce(
  directory: FleetDirectory,
  url: string,
  output: CommandOutput,
  isJson = false,
): Promise<CommandResult> {
  const events: string[] = [];
  const warnings = new Set([EXPIRY_WARNING]);
  let failure: Error | undefined;
  try {
    await withCoordinator(url, { directory }, (client) =>
      runPass(directory, client, { event: (text) => void events.push(text), warn: (text) => void warnings.add(text) }),
    );
  } catch (error) {
    failure = error instanceof SecaggError ? new ExitWithStatus(1, error) : (error as Error);
  }
  if (!isJson) for (const warning of warnings) createEventOutput(output).err(warning);
  const isIdle = output.isReadable && events.length === 0 && !failure;
  const text = isIdle ? 'Nothing was admitted or renewed.' : events.join('\n');
  return new CommandResult({ events, warnings: [...warnings] }, text, failure);
}
