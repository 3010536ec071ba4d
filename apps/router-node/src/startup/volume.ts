/** Starts a container's node from its volume, and first joins the fleet if the environment has an invitation. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findVolumeNode, type VolumeNode } from '@secagg/host/node-volume';
import { ConfigError } from '@secagg/host/settings/read-settings';

export const INVITATION_VARIABLE = {
  variable: 'SECAGG_INVITATION',
  description:
    "a container's invitation, with which the node joins the fleet of SECAGG_COORDINATOR_URL and stores its files " +
    'below SECAGG_DATA_DIR. A node that has joined starts without it',
};

/**
 * Sets SECAGG_CONFIG and SECAGG_DATA_DIR to the volume's node, unless the environment already configures a node.
 * @param mayJoin false if the process only checks the configuration, and must change nothing
 * @throws ConfigError if the node can neither join nor start
 */
export async function prepareVolume(environment: NodeJS.ProcessEnv, mayJoin: boolean): Promise<void> {
  const invitation = environment.SECAGG_INVITATION?.trim() || undefined;
  delete environment.SECAGG_INVITATION;
  const node = findVolumeNode(environment);
  if (!node) {
    if (invitation === undefined) return;
    throw new ConfigError(
      'SECAGG_INVITATION needs SECAGG_DATA_DIR, and cannot be combined with SECAGG_CONFIG or SECAGG_IDENTITY_KEY_FILE',
    );
  }
  if (invitation === undefined && !existsSync(node.configFile)) return;
  environment.SECAGG_DATA_DIR = node.dataDir;
  const hasJoined = node.coordinatorUrl !== undefined;
  if (!existsSync(node.configFile)) checkSameFileSystem(node);
  if (mayJoin && (hasJoined || invitation !== undefined) && !(await runJoin(node, invitation, environment))) {
    if (!hasJoined) throw new ConfigError('cannot join the fleet with SECAGG_INVITATION; correct the error above');
    process.stderr.write('router-node: starting with the existing membership despite the error above\n');
  }
  if (!existsSync(node.configFile))
    throw new ConfigError('the node has not joined its fleet yet; start it without --check-config');
  environment.SECAGG_CONFIG = node.configFile;
}

/** Returns the device on which a directory exists, or would be created. */
const findDevice = (path: string): number => (existsSync(path) ? statSync(path).dev : findDevice(dirname(path)));

/** If only one of the two file systems were persistent, the node would lose its keys or its ledger. */
function checkSameFileSystem({ directory, dataDir }: VolumeNode): void {
  if (findDevice(directory) === findDevice(dataDir)) return;
  throw new ConfigError(
    `cannot join with SECAGG_INVITATION, because the keys in ${directory} would be on another file system than the ` +
      `data in ${dataDir}; mount a single volume at SECAGG_DATA_DIR`,
  );
}

/**
 * Runs `secagg join` as apps/cli/src/launch.ts does, and returns true if it has succeeded. For a member, that command
 * only updates gateway.txt, unless the invitation is new. The secrets are sent as a message, so that they appear in
 * neither the arguments nor the environment of the process.
 */
async function runJoin(node: VolumeNode, invitation: string | undefined, environment: NodeJS.ProcessEnv) {
  const { SECAGG_TOKEN: token, ...inherited } = environment;
  const url = environment.SECAGG_COORDINATOR_URL || node.coordinatorUrl;
  if (!url) throw new ConfigError("SECAGG_INVITATION needs SECAGG_COORDINATOR_URL; set it to the coordinator's URL");
  const cli = join(dirname(realpathSync(process.argv[1])), '../../tools/cli/main.js');
  const args = ['join', 'env:COORDINATOR_URL', 'env:SECAGG_INVITATION', '--dir', node.directory, '--start'];
  const child = fork(cli, ['--set-up-for-parent', ...args], { env: { ...inherited, COORDINATOR_URL: url } });
  // A send can fail only if the child is already exiting.
  child.send({ SECAGG_INVITATION: invitation, SECAGG_TOKEN: token }, () => undefined);
  const [status] = (await once(child, 'close')) as [number | null];
  return status === 0;
}
