/** Runs the real `secagg fleet init` outside the simulation, so that a scenario can use a new fleet's settings. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type FleetPolicy } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';

export interface NewFleet {
  readonly policy: FleetPolicy;
  /** The cluster's entry in the coordinator's configuration. */
  readonly plan: object;
}

/** The command takes about a second, and scenarios replace everything in its output that differs between runs. */
const cache = new Map<string, NewFleet>();

export function readNewFleet(directory: string, nodes: readonly string[], models: readonly string[]): NewFleet {
  const key = JSON.stringify([nodes, models]);
  const fleet = cache.get(key) ?? initialiseFleet(directory, nodes, models);
  cache.set(key, fleet);
  return fleet;
}

function initialiseFleet(directory: string, nodes: readonly string[], models: readonly string[]): NewFleet {
  const cli = fileURLToPath(new URL('../cli/main.js', import.meta.url));
  // The scenarios and their oracle count in periods, so every period has a round.
  const command = `fleet init new --cluster default --coordinator http://127.0.0.1:8400 --models ${models.join()} --every-s 21600`;
  execFileSync(process.execPath, [cli, ...command.split(' '), '--owners', 'several', '--nodes', nodes.join()], {
    cwd: directory,
    stdio: 'pipe',
  });
  const read = (name: string): Buffer => readFileSync(join(directory, 'fleet/parties/coordinator', name));
  const { clusters } = JSON.parse(read('coordinator.json').toString()) as { clusters: object[] };
  return { policy: policyMessage.decode(signedMessage.decode(read('policy.cbor')).body), plan: clusters[0] };
}
