/** Runs PostgreSQL's client tools. */
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandError } from '../output';
import { type PostgresUrl } from './postgres-url';

type Program = 'pg_dump' | 'pg_restore' | 'psql';

/** Descriptors of temporary files that replace a tool's standard input and output. */
interface Redirection {
  readonly input?: number;
  readonly output?: number;
}

const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

/**
 * Runs a tool and returns its output, unless the output is redirected.
 * @throws CommandError if the tool is missing or fails
 */
export function runPostgres(
  program: Program,
  args: readonly string[],
  database: PostgresUrl,
  redirection: Redirection = {},
): string {
  const ended = spawnWithFiles(program, args, database, redirection);
  if (ended.error && (ended.error as NodeJS.ErrnoException).code === 'ENOENT')
    throw new CommandError(`${program} is not on PATH: install PostgreSQL's client programs`);
  if (ended.status === 0) return redirection.output === undefined ? ended.stdout : '';
  const reason = ended.error?.message ?? (ended.stderr.trim() || `no error output (signal: ${ended.signal ?? 'none'})`);
  const advice = adviseOnFailure(reason, database, redirection);
  throw new CommandError(`${program} failed: ${database.withoutPassword(reason)}${advice}`);
}

/** Returns a clause to append to a tool's error, or an empty string. */
function adviseOnFailure(reason: string, { hasOwnAuthorities }: PostgresUrl, { output }: Redirection): string {
  if (hasOwnAuthorities && reason.includes('certificate'))
    return '; unset PGSSLROOTCERT to trust the same authorities as the coordinator';
  if (/unsupported version .* in file header/.test(reason))
    return '; use a pg_restore that is at least as recent as the pg_dump that wrote the backup';
  if (reason.includes('invalid command \\restrict')) return '; use a psql of the same version as pg_restore';
  if (output !== undefined && reason.includes('No space left'))
    return `; set TMPDIR to a directory with more free space than ${tmpdir()}`;
  return '';
}

/** libpq reads certificates and keys only from files, so they are in a private directory while the tool runs. */
function spawnWithFiles(
  program: Program,
  args: readonly string[],
  { environment, files }: PostgresUrl,
  { input, output }: Redirection,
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
      stdio: [input ?? 'ignore', output ?? 'pipe', 'pipe'],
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
 * @returns the tool's major version
 * @throws CommandError if the tool is missing or too old
 */
export function requireClientTool(program: Program, server: number, database: PostgresUrl): number {
  const versionText = runPostgres(program, ['--version'], database).trim();
  const version = Number(/\) (\d+)/.exec(versionText)?.[1]);
  if (!(version >= server))
    throw new CommandError(`${program} is older than the server (PostgreSQL ${server}): ${versionText}`);
  return version;
}
