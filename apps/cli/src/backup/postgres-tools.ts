/** Runs PostgreSQL's client tools. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandError } from '../base/output';
import { deferStopSignals } from '../base/stop-signals';
import { type PostgresUrl } from './postgres-url';

type Program = 'pg_dump' | 'pg_restore' | 'psql';

/** Descriptors of temporary files that replace a tool's standard input and output. */
interface Redirection {
  readonly input?: number;
  readonly output?: number;
}

interface ToolRun {
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a tool and returns its output, unless the output is redirected.
 * @throws CommandError if the tool is missing or fails
 * @throws ExitWithStatus if this process receives a signal to stop, after the tool has exited
 */
export async function runPostgres(
  program: Program,
  args: readonly string[],
  database: PostgresUrl,
  redirection: Redirection = {},
): Promise<string> {
  const { status, signal, stdout, stderr } = await deferStopSignals((stop) =>
    withTlsFiles(database, (env) => runTool(program, args, env, redirection, stop)),
  );
  if (status === 0) return stdout;
  const reason = stderr.trim() || `no error output (signal: ${signal ?? 'none'})`;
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
async function withTlsFiles(
  { environment, files }: PostgresUrl,
  run: (env: NodeJS.ProcessEnv) => Promise<ToolRun>,
): Promise<ToolRun> {
  const env = { ...environment };
  let directory: string | undefined;
  try {
    for (const [variable, text] of Object.entries(files)) {
      directory ??= createTemporaryDirectory();
      env[variable] = join(directory, variable);
      writeFileSync(env[variable], text, { mode: 0o600 });
    }
    return await run(env);
  } finally {
    if (directory) rmSync(directory, { recursive: true, force: true });
  }
}

async function runTool(
  program: Program,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  { input, output }: Redirection,
  stop: AbortSignal,
): Promise<ToolRun> {
  const child = spawn(program, args, { env, stdio: [input ?? 'ignore', output ?? 'pipe', 'pipe'] });
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text: string) => (printed[name] += text));
  stop.addEventListener('abort', () => {
    child.kill();
    // If the tool is a wrapper script, its children could hold the pipes open.
    for (const pipe of child.stdio) pipe?.destroy();
  });
  try {
    const [status, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
    return { status, signal, ...printed };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new CommandError(`${program} is not on PATH: install PostgreSQL's client programs`);
    throw new CommandError(`${program} failed: ${message}`);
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
export async function requireClientTool(program: Program, server: number, database: PostgresUrl): Promise<number> {
  const versionText = (await runPostgres(program, ['--version'], database)).trim();
  const version = Number(/\) (\d+)/.exec(versionText)?.[1]);
  if (!(version >= server))
    throw new CommandError(`${program} is older than the server (PostgreSQL ${server}): ${versionText}`);
  return version;
}
