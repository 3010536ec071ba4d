/** The checks that run before a local fleet writes a file or starts a process. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { exitCodes, HostFault } from '@secagg/host/faults';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { isLocked } from '../base/files';
import { type LocalLayout } from './options';

export const describeRunningFleet = (directory: FleetDirectory): string =>
  `the fleet in the directory ${directory.path} is already running; use it, or stop it first`;

export function isFleetRunning(directory: FleetDirectory): boolean {
  const lock = directory.at('nodes', '.lock');
  return existsSync(lock) && isLocked(lock);
}

/** @throws HostFault if the fleet is already running, or one of its ports is in use */
export async function checkCanStart(directory: FleetDirectory, { coordinator, nodes }: LocalLayout): Promise<void> {
  if (isFleetRunning(directory)) throw new HostFault(exitCodes.inUse, describeRunningFleet(directory));
  const alternative = directory.isInitialised() ? 'create another fleet with --dir and' : 'select other ports with';
  for (const { id, port } of [coordinator, ...nodes])
    if ((await probePort(port)) === undefined)
      throw new HostFault(
        exitCodes.inUse,
        `port ${port} for ${id} is in use; free it, or ${alternative} --coordinator http://127.0.0.1:PORT`,
      );
}

/** Returns the port if it is free on 127.0.0.1, and undefined if it is in use. Pass 0 to find any free port. */
export async function probePort(port: number): Promise<number | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined;
    throw error;
  }
  const address = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return address.port;
}
