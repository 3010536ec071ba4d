/** Runs one service of a fleet as a process that kills itself at a sequence of named crash points. */
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { losePower, readFileTree } from '@secagg/testbed/power/power-loss';
import { wrapInStrace } from '@secagg/testbed/power/strace';
import { type Fleet } from '../../support/fleet';

export class CrashingService {
  /** The crash points that the service has not reached yet, in order. */
  readonly pending: string[];
  private filesAtStart = new Map<string, Buffer>();

  /** @param losesPower whether every kill of this node also discards its unsynced writes */
  constructor(
    private readonly fleet: Fleet,
    private readonly name: string,
    points: readonly string[],
    private readonly losesPower: boolean,
  ) {
    this.pending = [...points];
  }

  private get process(): ServiceProcess {
    return this.fleet.services.launcher.get(this.name);
  }

  private get dataDir(): string {
    return this.fleet.at(this.name, 'data');
  }

  private get straceFile(): string {
    return this.fleet.at('calls.strace');
  }

  /** Resolves once the process listens or has reached its crash point. */
  async start({ isArmed }: { readonly isArmed: boolean }): Promise<void> {
    const { fleet, name, pending } = this;
    const environment: Record<string, string> =
      isArmed && pending.length > 0 ? { SECAGG_UNSAFE_CRASH_AT: pending[0] } : {};
    if (this.losesPower) {
      this.filesAtStart = readFileTree(this.dataDir);
      fleet.wrap = (command) => wrapInStrace(this.straceFile, command);
    }
    try {
      if (name === 'coordinator') await fleet.startCoordinator(environment, findShippedProgram);
      else await fleet.startNode(name, environment, findShippedProgram);
    } catch (error) {
      if (this.process.isRunning || (await this.process.ended).signal !== 'SIGKILL') throw error;
    }
  }

  async kill(): Promise<void> {
    const { signal } = await this.process.kill();
    if (signal !== 'SIGKILL') throw new Error(`${this.name} exited unexpectedly:\n${this.process.readLogTail()}`);
    if (this.losesPower) await losePower(this.dataDir, this.filesAtStart, this.straceFile, this.process.pid);
  }

  /** Checks a condition, and returns false if the process crashes. After `whileDown`, it restarts with its next point. */
  async survives(check: () => Promise<boolean>, whileDown?: () => Promise<unknown>): Promise<boolean> {
    const { process } = this;
    // A request to a process that has just died fails before its exit is reported.
    const isTrue = await Promise.race([check().catch(() => false), process.ended]);
    if (process.isRunning) return isTrue === true;
    await this.kill();
    this.pending.shift();
    await whileDown?.();
    await this.start({ isArmed: true });
    return false;
  }
}
