/**
 * Runs the stores of in-process nodes in one thread per Jest worker
 * (docs/design/adr/0185-test-nodes-share-a-store-thread.md).
 */
import { EventEmitter } from 'node:events';
import { dirname, join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { MessageChannel, Worker } from 'node:worker_threads';
import { type StoreProgram } from '@secagg/host';
import { bundled } from '@secagg/testbed/bundles';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { type Plugin } from 'esbuild';
import { type StoreRequest } from './shared-store-worker';

const CLOCK_PATCH = join(__dirname, '../../../../tools/testing/testbed/src/patch-clock.cjs');
const THREADS = Symbol.for('secagg.shared-store-threads');

/** The threads by script. They are outside Jest's context, so that later specs find them. */
const threads = ((runInThisContext('globalThis') as { [THREADS]?: Partial<Record<string, Worker>> })[THREADS] ??= {});

const replaceWorker: Plugin = {
  name: 'shared-store-worker',
  setup: ({ onLoad }) =>
    onLoad({ filter: /observations-worker\.ts$/ }, () => ({
      contents: "import './shared-store-worker';",
      resolveDir: __dirname,
    })),
};

function findOrStartThread(script: string): Worker {
  const known = threads[script];
  // The id of a thread that has exited is -1.
  if (known && known.threadId !== -1) return known;
  const thread = new Worker(script, { workerData: CLOCK_PATCH, execArgv: [], env: {} }).setMaxListeners(0);
  thread.unref();
  return (threads[script] = thread);
}

/** Presents one store of the shared thread as a thread of its own, which exits when the store closes its port. */
class StoreConnection extends EventEmitter {
  private readonly channel = new MessageChannel();

  constructor(thread: Worker, options: object) {
    super();
    const { port1, port2: port } = this.channel;
    const onError = (error: Error) => this.emit('error', error);
    thread.on('error', onError);
    port1.on('message', (message) => this.emit('message', message));
    port1.once('close', () => {
      thread.off('error', onError);
      this.emit('exit');
    });
    const clockFile = ShiftedClock.current?.environment.CLOCK_SHIFT_FILE;
    thread.postMessage({ port, options, clockFile } satisfies StoreRequest, [port]);
  }

  postMessage(message: unknown, transfers?: readonly ArrayBuffer[]): void {
    this.channel.port1.postMessage(message, transfers);
  }

  terminate(): void {
    this.channel.port1.close();
  }
}

/** Returns a `workerScript` for `startRouterNode`. A test about the store's own thread needs `observationProgram`. */
export async function prepareSharedThread(): Promise<StoreProgram> {
  const main = await bundled('router-node', 'shared-thread', [replaceWorker]);
  const script = join(dirname(main), 'observations-worker.js');
  return (options) => new StoreConnection(findOrStartThread(script), options);
}
