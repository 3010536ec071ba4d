/** Uses strace to record which bytes a process wrote to which file, and what it synced. */
import { spawnSync } from 'node:child_process';

/** Traces writes, syncs and directory changes. Socket reads are needed only to match responses to requests. */
const FILE_CALLS =
  'openat,mkdir,mkdirat,pwrite64,write,writev,fsync,fdatasync,ftruncate,unlink,unlinkat,rename,renameat2';
const SOCKET_CALLS = 'read,readv,recvfrom,sendto,sendmsg';
const MAX_STRING_BYTES = 64 * 1024 * 1024;

/** Returns whether strace is installed and permitted to trace processes. */
export const canTrace = (): boolean =>
  spawnSync('strace', ['-D', '-f', '-e', 'trace=none', '-o', '/dev/null', process.execPath, '-e', '0']).status === 0;

/**
 * Wraps a command in strace. With -D, the command remains the direct child process, so it can be killed as usual.
 * @param sockets whether to also trace socket reads
 */
export function wrapInStrace(logFile: string, program: readonly string[], sockets = false): string[] {
  const calls = sockets ? `${FILE_CALLS},${SOCKET_CALLS}` : FILE_CALLS;
  const format = ['-q', '-yy', '-xx', '-s', String(MAX_STRING_BYTES)];
  return ['strace', '-D', '-f', '--seccomp-bpf', ...format, '-e', `trace=${calls}`, '-o', logFile, ...program];
}
