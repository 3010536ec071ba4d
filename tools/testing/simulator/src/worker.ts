/** A worker process that runs the simulations it receives from its parent, one at a time. */
import { Platform } from './platform/platform';
import type * as Scenario from './scenario';
import { type Outcome, simulate, type SimulationOptions } from './simulation';

export interface WorkerOptions {
  /** The path of the bundled services. */
  readonly bundle: string;
  /** A file in the workspace, used to resolve packages. */
  readonly root: string;
  readonly trace: boolean;
}

export type Order = Omit<SimulationOptions, 'print'>;

export function work({ bundle, root, trace }: WorkerOptions): void {
  const platform = new Platform<typeof Scenario>(bundle, root);
  const print = trace ? { print: (line: string) => void process.stdout.write(`${line}\n`) } : {};
  process.on('message', (order: Order) => {
    void simulate(platform, { ...order, ...print }).then((outcome: Outcome) => process.send?.(outcome));
  });
  process.once('disconnect', () => process.exit(0));
  process.send?.('ready');
}
