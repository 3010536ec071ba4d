/** Runs the maintainer's passes and reports their events. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { escapeControls } from '@secagg/host/terminal-log';
import { describeFailure } from '../../base/failure';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { runPass } from './pass';
import { recordPass } from './pass-record';
import { type Output } from '../../base/output';
import { withCoordinator } from '../../requests/clients';

const POLL_INTERVAL_MS = 5000;
export const EXPIRY_WARNING =
  'every unrevoked certificate is renewed, so expiry no longer removes anyone; remove a node with secagg routers ' +
  'revoke, in this directory';

/** Prints events and warnings as lines of text or of JSON. */
export const createEventOutput = (output: Output, isJson = false): Output => ({
  out: (event) => output.out(isJson ? JSON.stringify({ event }) : escapeControls(event)),
  err: (warning) => output.err(isJson ? JSON.stringify({ warning }) : `warning: ${escapeControls(warning)}`),
});

/**
 * Repeats the pass until the process exits. A warning is printed once for as long as its cause lasts.
 * @param coordinator defaults to the fleet's coordinator at the time of each pass
 */
export async function maintainForever(
  directory: FleetDirectory,
  coordinator: string | undefined,
  output: Output,
): Promise<void> {
  output.err(EXPIRY_WARNING);
  return maintainUntil(directory, coordinator, output);
}

/** Repeats the pass until the signal aborts. */
export async function maintainUntil(
  directory: FleetDirectory,
  coordinator: string | undefined,
  output: Output,
  signal?: AbortSignal,
): Promise<void> {
  let previous = new Set<string>();
  let hasFailed = false;
  while (!signal?.aborted) {
    const warnings = new Set<string>();
    try {
      await withCoordinator(coordinatorUrl(coordinator, directory), { directory }, (client) =>
        runPass(directory, client, { event: (text) => output.out(text), warn: (text) => void warnings.add(text) }),
      );
      if (hasFailed) output.out('resumed maintenance');
      hasFailed = false;
      recordPass(process.env, undefined);
    } catch (error) {
      if (signal?.aborted) return;
      hasFailed = true;
      const { message } = describeFailure(error);
      warnings.add(`maintenance failed, retrying every ${POLL_INTERVAL_MS / 1000} s: ${message}`);
      recordPass(process.env, message);
    }
    for (const warning of warnings) if (!previous.has(warning)) output.err(warning);
    previous = warnings;
    await pause(POLL_INTERVAL_MS, signal);
  }
}
