/** Creates a fleet of real processes, connected through a proxy that records their traffic. */
import { appendFileSync, rmSync } from 'node:fs';
import { type Ending, type ServiceProcess } from '@secagg/fixtures/processes';
import { exitCodes, getErrorMessage } from '@secagg/host/faults';
import { writeCoordinatorConfig, writeNodeConfig } from '@secagg/testbed/crashes/configs';
import { type CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { createEmptyFixture, type Fixture } from '@secagg/testbed/crashes/fixture';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { Launcher } from '@secagg/fixtures/launcher';
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { type Role } from './points';
import { readFileTree, losePower } from '@secagg/testbed/power/power-loss';
import { wrapInStrace } from '@secagg/testbed/power/strace';
import { writePreload } from './store-faults/failing-commits';

export interface Scripts {
  readonly coordinator: string;
  readonly routerNode: string;
  readonly cli: string;
}

export interface CrashFixture extends Fixture<Subject> {
  readonly scripts: Scripts;
  readonly launcher: Launcher;
  /** Gives the nodes a stable address for the coordinator across restarts. */
  readonly proxy: TestProxy;
  /** The processes append the name of every crash point that they reach to this file. */
  readonly traceFile: string;
  /** Kills all remaining processes. */
  end(): Promise<void>;
}

interface FixtureSettings {
  readonly coordinator?: object;
  readonly nodes?: object;
  /** Further environment variables of the nodes. */
  readonly nodeEnvironment?: Environment;
  /** Lets the test fail the processes' commits. A process that exits because of a disk error is then restarted. */
  readonly canFailCommits?: boolean;
}
type Environment = Readonly<Record<string, string>>;

export async function createFixture(
  fleet: CrashFleet,
  draw: UnsafeDraw,
  scripts: Scripts,
  logProgress: (text: string) => void,
  settings: FixtureSettings = {},
): Promise<CrashFixture> {
  const traceFile = fleet.at('points.txt');
  const proxy = await TestProxy.start(async (proxied) => {
    fixture.witness.onRequest(proxied);
    const origin = fixture.subjects.get('coordinator')?.url;
    const isStarved = [...fixture.starved].some((round) => proxied.path.endsWith(`/rounds/${round}/votes`));
    if (origin === undefined || isStarved) return undefined;
    const answer = await forwardRequest(proxied, origin);
    fixture.witness.onResponse(proxied, answer);
    return answer;
  });
  const fixture = createEmptyFixture<Subject>(fleet, draw, proxy.origin, logProgress, (problem) =>
    logProgress(`FAILED: ${problem}`),
  );
  const { subjects, fail } = fixture;
  const launcher = new Launcher();
  const add = (name: string, script: string, configFile: string, environment?: Environment): void => {
    const preload = settings.canFailCommits ? writePreload(fleet, name) : undefined;
    subjects.set(
      name,
      new Subject(name, script, { configFile, environment, preload, traceFile, fleet, launcher }, fail),
    );
  };
  add('coordinator', scripts.coordinator, writeCoordinatorConfig(fleet, settings.coordinator));
  for (const id of fleet.routers)
    add(id, scripts.routerNode, writeNodeConfig(fleet, id, proxy.origin, settings.nodes), settings.nodeEnvironment);
  const end = async () => {
    await Promise.all([...subjects.values()].map((child) => child.kill()));
    await fixture.closeClients();
    await proxy.stop();
  };
  return { ...fixture, scripts, launcher, proxy, traceFile, end };
}

export const getProcessesByRole = ({ fleet }: Pick<Fixture, 'fleet'>): Readonly<Record<Role, readonly string[]>> => ({
  coordinator: ['coordinator'],
  member: fleet.members,
  router: fleet.routers,
});

const RETAINED_LINES = 15;

/**
 * A real process under test. It either kills itself at a named crash point or is killed externally, and is then
 * restarted.
 */
class Subject {
  private running: ServiceProcess | undefined;
  private expectsKill = false;
  private expectsStop = false;
  /** Reverts the data directory to its last synced state. Called after the process has exited. */
  private powerLoss: (() => Promise<string[]>) | undefined;
  /** The restart in progress after a store fault. */
  private restarting: Promise<void> | undefined;
  ended: Promise<void> = Promise.resolve();
  /** Set while the process is listening. */
  url: string | undefined;

  /** @param onUnexpected called if the process exits unexpectedly */
  constructor(
    readonly name: string,
    private readonly script: string,
    private readonly files: Pick<CrashFixture, 'fleet' | 'launcher' | 'traceFile'> & {
      readonly configFile: string;
      readonly environment: Environment | undefined;
      /** The module that makes commits fail, if any. */
      readonly preload: string | undefined;
    },
    private readonly onUnexpected: (problem: string) => void,
  ) {}

  /** The system call log, which is written only when a power loss is simulated. */
  get straceFile(): string {
    return this.files.fleet.at(`${this.name}.strace`);
  }

  get pid(): number | undefined {
    return this.running?.pid;
  }

  get isRunning(): boolean {
    return this.running?.isRunning ?? false;
  }

  /**
   * Starts the process and resolves once it is listening or has exited.
   * @param point the crash point at which the process kills itself, as `name`, or `name#k` for the k-th occurrence
   * @param powerLoss whether to revert the data directory to its last synced state before the next start
   * @param sockets whether to also trace socket reads; requires `powerLoss`
   */
  async start(point?: string, { powerLoss = false, sockets = false } = {}): Promise<void> {
    const { name, straceFile } = this;
    const { configFile, environment, preload, traceFile, fleet } = this.files;
    await this.losePower();
    this.expectsKill = point !== undefined;
    this.expectsStop = false;
    this.log(`--- started${point === undefined ? '' : `, will crash at ${point}`}`);
    const before = powerLoss ? readFileTree(fleet.dataDir(name)) : new Map<string, Buffer>();
    rmSync(straceFile, { force: true });
    const running = this.files.launcher.start(name, this.script, configFile, {
      nodeOptions: ['--enable-source-maps', ...(preload === undefined ? [] : ['--require', preload])],
      environment: {
        ...environment,
        SECAGG_UNSAFE_CRASH_TRACE: traceFile,
        ...(point === undefined ? {} : { SECAGG_UNSAFE_CRASH_AT: point }),
      },
      onLine: (line) => this.log(line),
      ...(powerLoss ? { wrap: (command: readonly string[]) => wrapInStrace(straceFile, command, sockets) } : {}),
    });
    this.running = running;
    if (powerLoss) this.powerLoss = () => losePower(fleet.dataDir(name), before, straceFile, running.pid);
    this.ended = running.ended.then((ending) => {
      const hasListened = this.url !== undefined;
      this.url = undefined;
      this.log(`--- exited with ${ending.signal ?? ending.code}`);
      this.checkExit(ending, hasListened);
    });
    const url = await running.url.catch((error: unknown) => {
      if (running.isRunning) throw error;
      return undefined;
    });
    if (running.isRunning) this.url = url;
    else await this.ended;
  }

  /** Sends SIGKILL and waits for the process to exit. */
  async kill(): Promise<void> {
    while (this.restarting) await this.restarting;
    this.expectsKill = true;
    this.running?.signal('SIGKILL');
    await this.ended;
  }

  /** Shuts the process down gracefully. Any exit status other than 0 is reported as a failure. */
  async stop(): Promise<void> {
    while (this.restarting) await this.restarting;
    if (!this.isRunning) return;
    this.expectsStop = true;
    await this.running?.stop();
    await this.ended;
  }

  readLogTail(): string {
    return this.running?.readLogTail(RETAINED_LINES) ?? '';
  }

  /** Applies the pending power loss, if any. The process must have exited. */
  private async losePower(): Promise<void> {
    const { powerLoss } = this;
    this.powerLoss = undefined;
    const lost = await powerLoss?.();
    if (lost) this.log(`--- power lost; not synced: ${lost.join(', ') || 'nothing'}`);
  }

  private log(line: string): void {
    appendFileSync(this.files.fleet.at(`${this.name}.log`), `${line}\n`);
  }

  private restart(): void {
    const restarting = this.start()
      .catch((error: unknown) => this.onUnexpected(getErrorMessage(error)))
      .finally(() => {
        if (this.restarting === restarting) this.restarting = undefined;
      });
    this.restarting = restarting;
  }

  private checkExit({ code, signal }: Ending, hasListened: boolean): void {
    // A process that receives SIGTERM during startup exits immediately.
    if (signal === 'SIGKILL' ? this.expectsKill : this.expectsStop && (code === 0 || signal === 'SIGTERM')) return;
    // A disk error can stop a service. A lock can prevent its start, but must never stop it afterwards.
    const isStoreFault = code === exitCodes.ioError || (code === exitCodes.inUse && !hasListened);
    if (isStoreFault && this.files.preload !== undefined) {
      if (!this.expectsKill && !this.expectsStop) this.restart();
      return;
    }
    this.onUnexpected(`${this.name} exited unexpectedly with ${signal ?? `status ${code}`}:\n${this.readLogTail()}`);
  }
}
