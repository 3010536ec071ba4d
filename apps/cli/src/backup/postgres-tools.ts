/** Runs PostgreSQL's client tools. */
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandError } from '../output';
import { type PostgresUrl } from './postgres-url';

type Program = 'pg_dump' | 'pg_restore';

const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

/**
 * Runs a tool and returns its output.
 * @throws CommandError if the tool is missing or fails
 */
export function runPostgres(program: Program, args: readonly string[], database: PostgresUrl): string {
  const ended = spawnWithFiles(program, args, database);
  if (ended.error && (ended.error as NodeJS.ErrnoException).code === 'ENOENT')
    throw new CommandError(`${program} is not on PATH: install PostgreSQL's client programs`);
  if (ended.status === 0) return ended.stdout;
  const reason = ended.error?.message ?? (ended.stderr.trim() || `no error output (signal: ${ended.signal ?? 'none'})`);
  const advice =
    database.hasOwnAuthorities && /certificate/.test(reason)
      ? '; unset PGSSLROOTCERT to trust the same authorities as the coordinator'
      : '';
  throw new CommandError(`${program} failed: ${database.withoutPassword(reason)}${advice}`);
}

/** libpq reads certificates and keys only from files, so they are in a private directory while the tool runs. */
function spawnWithFiles(
  program: Program,
  args: readonly string[],
  { environment, files }: PostgresUrl,
): SpawnSyncReturns<string> {
  const env = { ...environment };
  let directory: string | undefined;
  try {
    for (const [variable, text] of Object.entries(files)) {
      directory ??= createTemporaryDirectory();
      env[variable] = join(directory, variable);
      writeFileSync(env[variable], text, { mode: 0o600 });
    }
    return spawnSync(program, args, {
      env,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'pipe'],
      maxBuffer: MAX_OUTPUT_BYTES,
    });
  } finally {
    if (directory) rmSync(directory, { recursive: true, force: true });
  }
}

function createTemporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'secagg-tls-'));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new CommandError(`cannot write the TLS files to ${tmpdir()} (${code}); set TMPDIR to a writable directory`);
  }
}

/**
 * Checks that a tool is at least as new as the server, because an older tool may not support all its features.
 * @throws CommandError if the tool is missing or too old
 */
export function requireClientTool(program: Program, server: number, database: PostgresUrl): void {
  const versionText = runPostgres(program, ['--version'], database).trim();
  const version = Number(/\) (\d+)/.exec(versionText)?.[1]);
  if (!(version >= server))
    throw new CommandError(`${program} is older than the server (PostgreSQL ${server}): ${versionText}`);
}
