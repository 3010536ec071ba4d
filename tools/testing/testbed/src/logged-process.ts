/** Runs a service as a child process for a spec, and collects its structured log. */
import { spawnSync } from 'node:child_process';
import { type ProcessSpec, ServiceProcess } from '@secagg/sandbox/processes';

export interface LogLine {
  readonly level: number;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** Selects the production build, or one whose checks a test can disable (libs/protocol/test/support/doubles.ts). */
export type Build = 'as-shipped' | 'with-switches';

export interface SpawnOptions extends Pick<ProcessSpec, 'uid' | 'gid' | 'fileBlocks'> {
  readonly build?: Build;
}

export interface LoggedProcess {
  readonly child: ServiceProcess;
  readonly log: readonly LogLine[];
  /** Each line includes its line break. */
  readonly stderr: readonly string[];
}

let latest: ServiceProcess | undefined;

export function spawnLogged(spec: Omit<ProcessSpec, 'onLine'>): LoggedProcess {
  const log: LogLine[] = [];
  const stderr: string[] = [];
  latest = new ServiceProcess({
    ...spec,
    onLine: (line, stream) => {
      if (process.env.TEST_LOG) console.log(line);
      if (stream === 'stdout') log.push(JSON.parse(line) as LogLine);
      else stderr.push(`${line}\n`);
    },
  });
  return { child: latest, log, stderr };
}

/** Signals the most recently spawned process, which may not be listening yet. */
export function signalLatestProcess(signal: NodeJS.Signals): void {
  latest?.signal(signal);
}

/** Runs a service with `--check-config`, and returns its exit status and output. */
export function runConfigCheck(script: string, environment: Readonly<Record<string, string>>): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, '--check-config'], {
    env: { PATH: process.env.PATH ?? '', ...environment },
    encoding: 'utf8',
  });
  return `exit ${status}: ${stdout}${stderr}`;
}
