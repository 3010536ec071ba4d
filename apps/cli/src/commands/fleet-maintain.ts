/** The `fleet maintain` command, which admits preapproved nodes and renews the fleet's documents. */
import { existsSync } from 'node:fs';
import { pause } from '@secagg/client';
import { wipe } from '@secagg/crypto';
import { SecaggError } from '@secagg/schema';
import { command } from '../command';
import { describeFailure } from '../failure';
import { type FleetDirectory } from '../authority/directory/fleet-directory';
import { coordinatorOption, coordinatorUrl, fleetDir } from '../authority/directory/fleet-lookup';
import { runPass } from '../authority/maintainer/pass';
import { CommandError, CommandResult, ExitWithStatus, type Output } from '../output';
import { withCoordinator } from '../services';

const POLL_INTERVAL_MS = 5000;
const EXPIRY_WARNING =
  'every unrevoked certificate is renewed, so expiry no longer removes anyone; remove a node with secagg routers ' +
  'revoke, in this directory';

export const fleetMaintainCommand = () =>
  command('maintain', 'keep admitting preapproved nodes, and renewing certificates, policy, roster and freshness')
    .option('--once', 'make one pass and exit, with status 1 if the coordinator is unreachable')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(({ dir: directory, coordinator, once, json }, output) => {
      checkAuthority(directory);
      const url = coordinatorUrl(coordinator, directory);
      if (once) return maintainOnce(directory, url, output, json);
      // The directory is changed synchronously, so a handler never interrupts a change.
      for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(0));
      return maintainForever(directory, coordinator, createEventOutput(output, json));
    });

/** Fails at startup if the directory cannot sign, because retrying would not help. */
export function checkAuthority(directory: FleetDirectory): void {
  const { fleet } = directory.record();
  if (!existsSync(directory.at('authority.key')))
    throw new CommandError(`${directory.path} has no authority.key; maintain ${fleet} in the directory that has it`);
  wipe(directory.authority().secretKey);
}

/** Prints events and warnings as lines of text or of JSON. */
export const createEventOutput = (output: Output, isJson = false): Output => ({
  out: (event) => output.out(isJson ? JSON.stringify({ event }) : event),
  err: (warning) => output.err(isJson ? JSON.stringify({ warning }) : `warning: ${warning}`),
});

async function maintainOnce(
  directory: FleetDirectory,
  url: string,
  output: Output,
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
  return new CommandResult({ events, warnings: [...warnings] }, events.join('\n'), failure);
}

/**
 * Repeats the pass until the process exits. A warning is printed once for as long as its cause lasts.
 * @param coordinator defaults to the fleet's coordinator at the time of each pass
 */
export async function maintainForever(
  directory: FleetDirectory,
  coordinator: string | undefined,
  output: Output,
): Promise<never> {
  output.err(EXPIRY_WARNING);
  let previous = new Set<string>();
  let hasFailed = false;
  for (;;) {
    const warnings = new Set<string>();
    try {
      await withCoordinator(coordinatorUrl(coordinator, directory), { directory }, (client) =>
        runPass(directory, client, { event: (text) => output.out(text), warn: (text) => void warnings.add(text) }),
      );
      if (hasFailed) output.out('resumed maintenance');
      hasFailed = false;
    } catch (error) {
      hasFailed = true;
      warnings.add(
        `maintenance failed, retrying every ${POLL_INTERVAL_MS / 1000} s: ${describeFailure(error).message}`,
      );
    }
    for (const warning of warnings) if (!previous.has(warning)) output.err(warning);
    previous = warnings;
    await pause(POLL_INTERVAL_MS);
  }
}
