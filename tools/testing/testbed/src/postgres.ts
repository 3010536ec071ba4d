/** Runs a private PostgreSQL server using the locally installed binaries. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listChildren, getCpuSeconds } from '@secagg/sandbox/processes';
import { claimPorts } from '@secagg/test-support/ports';

const needed = ['initdb', 'pg_ctl', 'createdb', 'psql', 'postgres'];

/** Finds the PostgreSQL binaries on PATH or in Debian's location. Returns undefined if they are not installed. */
function binaries(): string | undefined {
  const debian = '/usr/lib/postgresql';
  const versions = existsSync(debian)
    ? readdirSync(debian)
        .sort((a, b) => Number(b) - Number(a))
        .map((version) => join(debian, version, 'bin'))
    : [];
  return [...(process.env.PATH ?? '').split(':'), ...versions].find((directory) =>
    needed.every((name) => existsSync(join(directory, name))),
  );
}

/** PostgreSQL cannot run as root, so root runs it as the `postgres` or `nobody` user. */
function serverUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const users = readFileSync('/etc/passwd', 'utf8')
    .split('\n')
    .map((line) => line.split(':'));
  const [, , uid, gid] = users.find(([name]) => name === 'postgres') ?? ['nobody', '', '65534', '65534'];
  return { uid: Number(uid), gid: Number(gid) };
}

export class TestPostgres {
  private databases = 0;

  private stopped = false;

  private constructor(
    private readonly programs: string,
    private readonly data: string,
    private port = 0,
  ) {}

  /**
   * Starts a server. Returns undefined if PostgreSQL is not installed, in which case callers should skip with a
   * warning.
   * @param data whether to store the data on a RAM disk, if available, or in the temporary directory
   */
  static start(data: 'in-memory' | 'on-disk' = 'in-memory'): TestPostgres | undefined {
    const programs = binaries();
    if (!programs) return undefined;
    const base = data === 'in-memory' && existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
    const directory = mkdtempSync(join(base, 'secagg-postgres-'));
    const user = serverUser();
    if (user) chownSync(directory, user.uid, user.gid);
    chmodSync(directory, 0o700);
    const server = new TestPostgres(programs, join(directory, 'data'));
    const options = ['--username=secagg', '--auth=trust', '--encoding=UTF8'];
    server.run('initdb', [...options, ...(data === 'in-memory' ? ['--no-sync'] : []), server.data]);
    // Stop the server even if a test fails before its cleanup.
    process.once('exit', () => server.stop());
    for (let attempt = 1; ; attempt++) {
      server.port = claimPorts(1);
      try {
        server.startAgain();
        return server;
      } catch (error) {
        if (attempt === 5) throw error;
      }
    }
  }

  /** Starts the server on its existing data and waits until it accepts connections. */
  startAgain(): void {
    const options = `-p ${this.port} -k "" -c listen_addresses=127.0.0.1 -c fsync=on -c dynamic_shared_memory_type=mmap -c max_connections=120`;
    this.run('pg_ctl', ['-D', this.data, '-w', '-t', '60', '-l', join(this.data, '..', 'log'), '-o', options, 'start']);
  }

  /**
   * Creates an empty database and returns its URL. The URL contains an unused password, so that tests can check for
   * leaks.
   */
  createDatabase(): string {
    const name = `test_${++this.databases}`;
    this.run('createdb', ['-h', '127.0.0.1', '-p', String(this.port), '-U', 'secagg', name]);
    return `postgres://secagg:${PASSWORD}@127.0.0.1:${this.port}/${name}`;
  }

  /** Terminates all sessions of a database that are idle in a transaction, and waits for them to exit. */
  endTransactions(url: string): void {
    this.run('psql', [
      url,
      '-qAtc',
      "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle in transaction'",
    ]);
  }

  /**
   * Simulates a failover: existing sessions become read-only, while new sessions can write. Call {@link endFailover} to
   * undo it.
   */
  failOver(url: string): void {
    const name = new URL(url).pathname.slice(1);
    this.run('psql', [url, '-qAtc', `ALTER DATABASE ${name} SET default_transaction_read_only = off`]);
    this.run('psql', [url, '-qAtc', 'ALTER SYSTEM SET default_transaction_read_only = on']);
    this.run('psql', [url, '-qAtc', 'SELECT pg_reload_conf()']);
  }

  endFailover(url: string): void {
    this.run('psql', [url, '-qAtc', 'ALTER SYSTEM RESET default_transaction_read_only']);
    this.run('psql', [url, '-qAtc', 'SELECT pg_reload_conf()']);
  }

  /** Restarts the server after writing files to its data directory, such as `standby.signal` or `pg_hba.conf`. */
  restartWith(files: Readonly<Record<string, string>>): void {
    const user = serverUser();
    this.run('pg_ctl', ['-D', this.data, '-m', 'fast', '-w', 'stop']);
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.data, name);
      writeFileSync(path, text, { mode: 0o600 });
      if (user) chownSync(path, user.uid, user.gid);
    }
    this.startAgain();
  }

  /** Turns a standby into the primary. */
  promote(): void {
    this.run('pg_ctl', ['-D', this.data, '-w', 'promote']);
  }

  /** Simulates a machine crash by killing all server processes with SIGKILL, and waits for them to exit. */
  kill(): void {
    const all = this.pids();
    for (const pid of all) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    while (all.some((pid) => existsSync(`/proc/${pid}`)))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  }

  /** Returns the CPU time used by the server's processes, in seconds. */
  cpuSeconds(): number {
    return this.pids().reduce((sum, pid) => sum + getCpuSeconds(pid), 0);
  }

  stop(): void {
    if (this.stopped) return;
    this.stopped = true;
    spawnSync(join(this.programs, 'pg_ctl'), ['-D', this.data, '-m', 'immediate', '-w', 'stop'], {
      ...serverUser(),
      cwd: '/',
    });
    rmSync(join(this.data, '..'), { recursive: true, force: true });
  }

  private pids(): number[] {
    const main = Number(readFileSync(join(this.data, 'postmaster.pid'), 'utf8').split('\n')[0]);
    return [main, ...listChildren(main)];
  }

  private run(program: string, args: string[]): void {
    // The server would inherit the pipes of `pg_ctl` and block this call forever.
    const ended = spawnSync(join(this.programs, program), args, {
      ...serverUser(),
      cwd: '/',
      stdio: program === 'pg_ctl' ? 'ignore' : 'pipe',
      env: { PATH: process.env.PATH, LC_ALL: 'C' },
    });
    if (ended.status !== 0)
      throw new Error(
        `${program}: ${String(ended.stderr ?? '')} ${existsSync(join(this.data, '..', 'log')) ? readFileSync(join(this.data, '..', 'log'), 'utf8').slice(-2000) : ''}`,
      );
  }
}

export const PASSWORD = 'a-password-that-nobody-may-see';
