/** Replaces node:worker_threads. A thread runs as part of its party, and messages are copied in both directions. */
import { EventEmitter } from 'node:events';
import { type Scheduler } from './scheduler';

/** The entry point of a thread. */
export type ThreadProgram = (port: EventEmitter, data: unknown) => unknown;

export function threadsModule(scheduler: Scheduler, program: () => ThreadProgram): unknown {
  class Port extends EventEmitter {
    other!: Port;

    postMessage(message: unknown, transfer: readonly ArrayBuffer[] = []): void {
      const copy = structuredClone(message, { transfer: [...transfer] });
      scheduler.after(0, scheduler.running, () => this.other.emit('message', copy));
    }

    close(): void {
      scheduler.after(0, scheduler.running, () => this.other.emit('exit', 0));
    }
  }

  class Worker extends Port {
    constructor(_program: unknown, { workerData }: { readonly workerData: unknown }) {
      super();
      const inside = new Port();
      inside.other = this;
      this.other = inside;
      const data = structuredClone(workerData);
      scheduler.after(0, scheduler.running, () => void program()(inside, data));
    }

    async terminate(): Promise<void> {
      this.emit('exit', 1);
    }
  }
  return { Worker, parentPort: null, workerData: undefined };
}
