/** Runs the coordinator as a separate process that tests can kill. */
import { spawnSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { buildFaultyService, findShippedProgram } from '@secagg/testbed/programs';
import { type Ending, ServiceProcess } from '@secagg/sandbox/processes';
import { withoutChecks } from '../../../../libs/protocol/test/support/doubles';
import { FleetClient } from './client';
import { type CoordinatorFleet } from './fleet';

/** The production build, or one whose checks a test can disable (libs/protocol/test/support/doubles.ts). */
export type Build = 'as-shipped' | 'with-switches';

const program = async (kind: Build = 'as-shipped'): Promise<string> =>
  kind === 'as-shipped' ? findShippedProgram('coordinator') : buildFaultyService('coordinator', withoutChecks());

/** Runs `--check-config` and returns its exit status and output. */
export async function checkConfig(
  fleet: CoordinatorFleet,
  config: object,
  environment: Record<string, string> = {},
): Promise<string> {
  const { status, stdout, stderr } = spawnSync(process.execPath, [await program(), '--check-config'], {
    env: { PATH: process.env.PATH, SECAGG_CONFIG: fleet.writeConfig(config), ...environment },
    encoding: 'utf8',
  });
  return `exit ${status}: ${stdout}${stderr}`;
}

export interface LogLine {
  readonly level: number;
  readonly msg: string;
  readonly port?: number;
  readonly exit_code?: number;
}

export interface ProcessOptions {
  readonly uid?: number;
  readonly gid?: number;
  /** The largest file that the process may write, in blocks of 512 bytes. */
  readonly fileBlocks?: number;
  readonly build?: Build;
}

export class CoordinatorProcess {
  private static newest: ServiceProcess | undefined;

  private constructor(
    private readonly service: ServiceProcess,
    readonly port: number,
    readonly client: FleetClient,
    readonly log: readonly LogLine[],
  ) {}

  /** Resolves once the process is listening. Rejects with its exit status and output if it fails to start. */
  static async start(
    fleet: CoordinatorFleet,
    config: object,
    environment: Record<string, string> = {},
    { build, ...options }: ProcessOptions = {},
  ): Promise<CoordinatorProcess> {
    let output = '';
    const log: LogLine[] = [];
    const service = new ServiceProcess({
      name: 'coordinator',
      script: await program(build),
      environment: { SECAGG_CONFIG: fleet.writeConfig({ ...config, logLevel: 'info' }), ...environment },
      ...options,
      onLine: (line, stream) => {
        if (process.env.TEST_LOG) console.log(line);
        if (stream === 'stdout') log.push(JSON.parse(line) as LogLine);
        else output += `${line}\n`;
      },
    });
    CoordinatorProcess.newest = service;
    const port = await service.port.catch(async () => {
      throw new Error(`exit ${(await service.kill()).code}: ${output}`);
    });
    return new CoordinatorProcess(service, port, new FleetClient(fleet, `http://127.0.0.1:${port}`), log);
  }

  /**
   * Starts a process that resumes a round, and waits until it has killed itself at the crash point.
   * @param onListening is not called if the process crashes before it listens
   */
  static async crashAt(
    point: string,
    fleet: CoordinatorFleet,
    config: object,
    onListening: (process: CoordinatorProcess) => void,
  ): Promise<void> {
    const ending = await CoordinatorProcess.start(fleet, config, { SECAGG_UNSAFE_CRASH_AT: point }).then(
      async (started) => {
        onListening(started);
        return (await started.ended()).signal;
      },
      (error: Error) => error.message,
    );
    // A process that was killed has no exit code.
    expect(ending).toMatch(/^SIGKILL|^exit null/);
  }

  /** Signals the most recently started process, which may not be listening yet. */
  static signalNewest(signal: NodeJS.Signals): void {
    CoordinatorProcess.newest?.signal(signal);
  }

  get origin(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Resolves with the exit code or signal when the process exits for any reason. */
  async ended(): Promise<Ending> {
    const ending = await this.service.ended;
    await this.client.close();
    return ending;
  }

  /** Kills the process with SIGKILL, as a power failure would. */
  kill(): Promise<Ending> {
    this.service.signal('SIGKILL');
    return this.ended();
  }

  /** Suspends the process for a while, as an overloaded machine would. */
  async suspend(ms: number): Promise<void> {
    this.service.signal('SIGSTOP');
    await pause(ms);
    this.service.signal('SIGCONT');
  }

  stop(): Promise<Ending> {
    this.service.signal('SIGTERM');
    return this.ended();
  }
}
