/**
 * One real coordinator on a free port. `start` runs it in the Jest worker. `spawn` runs it as a process, which starts
 * more slowly, so use it only to test a crash, a signal, an exit status or another build.
 *
 * Importing this module adds the checks of coordinator-checks.ts to every test of the spec.
 */
import { utimesSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type LoggedProcess,
  type LogLine,
  runConfigCheck,
  spawnLogged,
  type SpawnOptions,
} from '@secagg/fixtures/logged-process';
import { type HostOptions } from '@secagg/host/start-service';
import { until } from '@secagg/test-support/wait';
import { type Ending } from '@secagg/fixtures/processes';
import { buildFaultyService, findShippedProgram } from '@secagg/fixtures/programs';
import { type Level, type Logger, pino } from 'pino';
import { withoutChecks } from '../../../../libs/protocol/test/support/doubles';
import { type Service, startCoordinator } from '../../src/service';
import { FleetClient } from './client';
import { checkReplay, watchJournal, watchLog } from './coordinator-checks';
import { type CoordinatorFleet } from './fleet';
import { HttpMember, type UnsafeHost } from './parties';

type Environment = Record<string, string>;

interface StartOptions extends HostOptions {
  /** The modification time of the configuration file, which replicas compare. */
  readonly changedMs?: number;
  /** Receives a copy of the log. Use `log` instead, unless you need the lines of a start or of several coordinators. */
  readonly logger?: Logger;
}

let files = 0;

/** Returns a logger that appends its lines to `log`, and passes them on to `copy`. */
function createCollectingLogger(log: LogLine[], copy: Logger): Logger {
  const write = (text: string): void => {
    const line = JSON.parse(text) as LogLine;
    log.push(line);
    const { level, msg, time: _, ...fields } = line;
    copy[copy.levels.labels[level] as Level](fields, msg);
  };
  return pino({ level: copy.isLevelEnabled('debug') ? copy.level : 'info', base: null }, { write });
}

/** Runs `--check-config` and returns its exit status and output. */
export function checkConfig(fleet: CoordinatorFleet, config: object, environment: Environment = {}): string {
  return runConfigCheck(findShippedProgram('coordinator'), {
    SECAGG_CONFIG: fleet.writeConfig(config),
    ...environment,
  });
}

export class TestCoordinator {
  private readonly members: { member: HttpMember; serving: Promise<void> }[] = [];

  private constructor(
    private readonly host: { readonly service?: Service; readonly spawned?: LoggedProcess },
    readonly fleet: CoordinatorFleet,
    readonly configFile: string,
    readonly origin: string,
    /** The lines that the coordinator has logged, from level `info` up. */
    readonly log: readonly LogLine[],
    readonly client = new FleetClient(fleet, origin),
  ) {}

  static async start(
    fleet: CoordinatorFleet,
    config: object = fleet.config(),
    { changedMs = 0, logger = pino({ level: process.env.TEST_LOG ?? 'silent' }), ...options }: StartOptions = {},
  ): Promise<TestCoordinator> {
    const configFile = fleet.write(`config-${(files += 1)}.json`, JSON.stringify(config));
    utimesSync(configFile, new Date(), new Date(changedMs));
    const log: LogLine[] = [];
    const service = await startCoordinator(configFile, {
      logger: createCollectingLogger(log, logger),
      onFailure: (error) => {
        throw error;
      },
      ...options,
    });
    watchLog(fleet, log);
    watchJournal(fleet, service);
    const client = new FleetClient(fleet, service.url, options.now);
    return new TestCoordinator({ service }, fleet, configFile, service.url, log, client);
  }

  /** Resolves once the process is listening. Rejects with its exit status and output if it fails to start. */
  static async spawn(
    fleet: CoordinatorFleet,
    config: object,
    environment: Environment = {},
    { build, ...options }: SpawnOptions = {},
  ): Promise<TestCoordinator> {
    const script =
      build === 'with-switches'
        ? await buildFaultyService('coordinator', withoutChecks())
        : findShippedProgram('coordinator');
    const configFile = fleet.writeConfig({ ...config, logLevel: 'info' });
    const spawned = spawnLogged({
      name: 'coordinator',
      script,
      environment: { SECAGG_CONFIG: configFile, ...environment },
      ...options,
    });
    const origin = await spawned.child.url.catch(async () => {
      const { code } = await spawned.child.kill();
      // An exit status already reports the failure to the test, but a crash point does not.
      if (code === null) watchLog(fleet, spawned.log);
      throw new Error(`exit ${code}: ${spawned.stderr.join('')}`);
    });
    watchLog(fleet, spawned.log);
    return new TestCoordinator({ spawned }, fleet, configFile, origin, spawned.log);
  }

  /**
   * Spawns a process that resumes a round, and waits until it has killed itself at the crash point.
   * @param onListening is not called if the process crashes before it listens
   */
  static async crashAt(
    point: string,
    fleet: CoordinatorFleet,
    config: object,
    onListening: (coordinator: TestCoordinator) => void,
  ): Promise<void> {
    const ending = await TestCoordinator.spawn(fleet, config, { SECAGG_UNSAFE_CRASH_AT: point }).then(
      async (started) => {
        onListening(started);
        return (await started.ended()).signal;
      },
      (error: Error) => error.message,
    );
    // A process that was killed has no exit code.
    expect(ending).toMatch(/^SIGKILL|^exit null/);
  }

  get port(): number {
    return Number(new URL(this.origin).port);
  }

  /** The service in the Jest worker. */
  get service(): Service {
    if (!this.host.service) throw new Error('the coordinator runs as a process; use TestCoordinator.start');
    return this.host.service;
  }

  /** Starts the first `count` candidates as members. They run until the coordinator is stopped. */
  startCommittee(count: number, unsafeHost?: UnsafeHost): HttpMember[] {
    for (const identity of this.fleet.routers.slice(0, count)) {
      const member = new HttpMember(this.fleet.view, identity, unsafeHost);
      this.members.push({ member, serving: member.serve(() => this.origin) });
    }
    return this.members.map(({ member }) => member);
  }

  async waitForEpoch(): Promise<void> {
    await until(async () => (await this.client.currentEpoch()) !== undefined);
  }

  /**
   * Waits until this coordinator has stored and counted that many rounds since it started. A round's status shows its
   * final phase before its metrics do.
   */
  async waitForFinishedRounds(count: number): Promise<void> {
    await until(() => this.log.filter(({ msg }) => msg === 'round finished').length >= count);
  }

  /** Resolves with the exit code or signal when the process exits for any reason. */
  async ended(): Promise<Ending> {
    const ending = await this.spawned.child.ended;
    await this.client.close();
    return ending;
  }

  /** Kills the process with SIGKILL, as a power failure would. */
  kill(): Promise<Ending> {
    this.spawned.child.signal('SIGKILL');
    return this.ended();
  }

  /** Suspends the process for a while, as an overloaded machine would. */
  async suspend(ms: number): Promise<void> {
    this.spawned.child.signal('SIGSTOP');
    await pause(ms);
    this.spawned.child.signal('SIGCONT');
  }

  /** Stops gracefully. Only a process has an exit status. */
  async stop(): Promise<Ending | undefined> {
    for (const { member } of this.members) member.stop();
    await Promise.all(this.members.map(({ serving }) => serving));
    if (this.host.spawned) {
      this.spawned.child.signal('SIGTERM');
      return this.ended();
    }
    await this.client.close();
    await checkReplay(this.service);
    await this.service.close();
    return undefined;
  }

  private get spawned(): LoggedProcess {
    if (!this.host.spawned) throw new Error('the coordinator runs in the Jest worker; use TestCoordinator.spawn');
    return this.host.spawned;
  }
}
