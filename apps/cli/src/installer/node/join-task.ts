/**
 * Runs `join` in a child process, with the user, the proxy and the certificate authority of the node's service. The
 * task travels on standard input, because it contains secrets.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readLimitedInput } from '@secagg/host/limited-read';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { readAuthorityKey } from '../../fleet-directory/fleet-directory';
import { parseAnyInvitation } from '../../invitation-format/short-invitation';
import { checkJoinOptions, type Joined, joinOnce, type JoinOptions, prepareJoin } from '../../joining/join';
import { checkNameIsFree } from '../../joining/rejoin';
import { CommandError } from '../../base/output';
import { JOIN_FOR_INSTALLER } from '../../base/executables';
import { withCoordinator } from '../../requests/clients';
import { EXECUTABLE } from '../../system/layout';
import { type Machine, type RunOptions, toOneLine } from '../../system/machine';
import { type JoinFailure, toJoinFailure } from './join-failure';

/** The installer starts the node itself. */
const WHEN_ADMITTED = 'the node is already on the roster';

export interface JoinTask {
  /** A check contacts the coordinator, and writes nothing. */
  readonly action: 'check' | 'join';
  readonly url: string;
  readonly directory: string;
  /** Without an invitation, `join` changes only the local settings of a node that has joined. */
  readonly invitation?: string;
  readonly options: JoinOptions;
}

export interface JoinReply {
  readonly joined?: Joined;
  readonly failure?: JoinFailure;
}

export function runJoinTask(machine: Machine, task: JoinTask, options: RunOptions): JoinReply {
  const input = JSON.stringify(task);
  const { status, stdout, stderr } = machine.run([EXECUTABLE, JOIN_FOR_INSTALLER], { ...options, input });
  if (status !== 0) throw new CommandError(`secagg join failed: ${toOneLine(stderr)}`);
  return JSON.parse(stdout) as JoinReply;
}

/** The entry point of the child process. */
export async function serveJoinTask(): Promise<void> {
  process.umask(0o077);
  const task = JSON.parse((await readLimitedInput()).toString()) as JoinTask;
  const reply = await perform(task).catch((error: unknown): JoinReply => ({ failure: toJoinFailure(error) }));
  process.stdout.write(JSON.stringify(reply));
}

async function perform({ action, url, directory, invitation, options: given }: JoinTask): Promise<JoinReply> {
  const token = invitation === undefined ? undefined : parseAnyInvitation(invitation);
  const options = { ...given, dir: directory };
  if (action === 'join')
    return { joined: await joinOnce(url, token ? { token } : { joined: directory }, options, WHEN_ADMITTED) };
  checkJoinOptions(directory, options);
  await withCoordinator(url, { node: directory, invitation: token }, async (client) => {
    if (token) {
      const { plan } = await prepareJoin(client, { url, token, directory, options });
      if (!existsSync(join(directory, 'identity.key'))) checkNameIsFree(plan.view, plan.invitation);
      return;
    }
    const documents = await client.fleet();
    if (!unlessRefused(() => verifyFleet(readAuthorityKey(join(directory, 'authority.pub')), documents)))
      throw new CommandError("the coordinator at that URL does not belong to the node's fleet");
  });
  return {};
}
