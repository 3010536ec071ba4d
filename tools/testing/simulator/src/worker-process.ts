/** A child process that loads the bundled services once, and runs one simulation at a time. */
import { type ChildProcess, fork } from 'node:child_process';
import { type Order, type Outcome } from './simulation';

/** Use a large young generation, because most allocations are short-lived. */
const HEAP_OPTIONS = ['--min-semi-space-size=64', '--max-semi-space-size=64'];

export class WorkerProcess {
  private readonly child: ChildProcess;
  private readonly ready: Promise<unknown>;

  /**
   * @param script the simulator's own script
   * @param bundle the file that `bundlePrograms` has written
   */
  constructor(script: string, bundle: string, nodeOptions: readonly string[] = []) {
    this.child = fork(script, ['worker', bundle], { execArgv: [...HEAP_OPTIONS, ...nodeOptions] });
    this.ready = this.receive();
  }

  /** @throws if the process exits before it returns an outcome */
  async run(order: Order): Promise<Outcome> {
    await this.ready;
    this.child.send(order);
    return (await this.receive()) as Outcome;
  }

  /** Resolves once the process has exited. */
  async stop(): Promise<void> {
    if (!this.child.connected) return;
    const exited = new Promise((resolve) => this.child.once('exit', resolve));
    this.child.disconnect();
    await exited;
  }

  private receive(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const onExit = (code: number | null) =>
        reject(new Error(`a simulator worker exited unexpectedly with code ${code}`));
      this.child.once('exit', onExit);
      this.child.once('message', (message) => {
        this.child.off('exit', onExit);
        resolve(message);
      });
    });
  }
}
