/**
 * Lets the node's service join later if the coordinator is unreachable during the installation. The request is deleted
 * once it has succeeded. Options in join.env would instead apply at every start, and undo the owner's later changes.
 */
import { existsSync, rmSync } from 'node:fs';
import { jsonText, readJson, replaceSecret } from '../base/files';
import { parseAnyInvitation } from '../invitation-format/short-invitation';
import { locatePendingJoin } from '../node/node-directory';
import { type Joined, type JoinOptions, joinToStart } from './join';
import { readMemberId } from './join-source';

export interface PendingJoin {
  readonly invitation: string;
  readonly options: JoinOptions;
  /** The value of SECAGG_GATEWAY_KEY, for `--watch`. */
  readonly gatewayKey?: string;
}

export const writePendingJoin = (directory: string, pending: PendingJoin): void =>
  replaceSecret(locatePendingJoin(directory), jsonText(pending));

export function readPendingJoin(directory: string): PendingJoin | undefined {
  const file = locatePendingJoin(directory);
  return existsSync(file) ? (readJson(file) as PendingJoin) : undefined;
}

export const removePendingJoin = (directory: string): void => rmSync(locatePendingJoin(directory), { force: true });

/** Waits for the coordinator and joins, if `--dir` has a pending request. */
export async function resumePendingJoin(
  url: string,
  options: JoinOptions,
  warn: (text: string) => void,
): Promise<Joined | undefined> {
  const { dir: directory } = options;
  const pending = directory === undefined ? undefined : readPendingJoin(directory);
  if (directory === undefined || !pending) return undefined;
  if (pending.gatewayKey) process.env.SECAGG_GATEWAY_KEY = pending.gatewayKey;
  const source = { token: parseAnyInvitation(pending.invitation) };
  // The owner may have run `secagg join` in the meantime, with other options.
  const joined = readMemberId(directory)
    ? undefined
    : await joinToStart(url, source, { ...pending.options, ...options }, warn);
  removePendingJoin(directory);
  return joined;
}
