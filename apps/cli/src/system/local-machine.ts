/** The machine on which this process runs. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readlinkSync } from 'node:fs';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { readLimitedFile } from '@secagg/host/limited-read';
import { fetchServedChain } from '@secagg/host/tls/served-chain';
import { type Account, type Machine, NOT_FOUND, type Outcome, type RunOptions, SYSTEM_PATH } from './machine';

const COMMAND_TIMEOUT_MS = 300_000;
const MAX_OUTPUT_BYTES = 2 ** 28;
/** The state of a listening socket in /proc/net/tcp. */
const LISTEN = '0A';

const isRoot = (): boolean => process.getuid?.() === 0;

function run([program, ...args]: readonly string[], { account, variables, input }: RunOptions = {}): Outcome {
  // In a session of its own, another user's process has no access to root's terminal.
  const user = account && isRoot() && { uid: account.uid, gid: account.gid, detached: true };
  const { status, signal, stdout, stderr, error } = spawnSync(program, args, {
    ...user,
    cwd: '/',
    env: { PATH: SYSTEM_PATH, ...variables },
    input,
    encoding: 'utf8',
    timeout: COMMAND_TIMEOUT_MS,
    maxBuffer: MAX_OUTPUT_BYTES,
  });
  if (status !== null) return { status, stdout, stderr };
  return { status: signal ? 1 : NOT_FOUND, stdout: '', stderr: error?.message ?? `it was killed by ${signal}` };
}

/** Changes root's effective user and groups. Returns a function that changes them back. */
export function assumeAccount({ uid, gid }: Account): () => void {
  const [ownGid, groups] = [process.getegid?.() ?? 0, process.getgroups?.() ?? []];
  process.setgroups?.([gid]);
  process.setegid?.(gid);
  process.seteuid?.(uid);
  return () => {
    process.seteuid?.(0);
    process.setegid?.(ownGid);
    process.setgroups?.(groups);
  };
}

function actAs<Result>(account: Account, act: () => Result): Result {
  if (!isRoot()) return act();
  const restore = assumeAccount(account);
  try {
    return act();
  } finally {
    restore();
  }
}

/** A request would not be enough, because another process, such as a rehearsal's, may be responding on the port. */
function isListening(pid: number): boolean {
  try {
    const descriptors = readdirSync(`/proc/${pid}/fd`).map((name) => `/proc/${pid}/fd/${name}`);
    const open = new Set(descriptors.filter((path) => existsSync(path)).map((path) => readlinkSync(path)));
    return [`/proc/${pid}/net/tcp`, `/proc/${pid}/net/tcp6`]
      .flatMap((table) => (existsSync(table) ? readLimitedFile(table).toString().split('\n') : []))
      .map((line) => line.trim().split(/\s+/))
      .some(({ 3: state, 9: inode }) => state === LISTEN && open.has(`socket:[${inode}]`));
  } catch {
    // The process has exited or closed a file in the meantime.
    return false;
  }
}

export const getLocalMachine = (): Machine => ({
  variables: process.env,
  isRoot: isRoot(),
  script: process.argv[1],
  at: (path) => path,
  run,
  actAs,
  isListening,
  fetchChain: fetchServedChain,
  pause,
});
