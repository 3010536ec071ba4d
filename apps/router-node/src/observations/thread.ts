/**
 * Runs the observation store in a worker thread. This file contains both the worker's side and the main thread's proxy.
 */
import { type MessagePort, Worker } from 'node:worker_threads';
import { type ServiceContext } from '@secagg/host';
import { SecaggError } from '@secagg/schema';
import { type ObservationStore } from './observation-service';
import { deserializeError, serializeError, type SerializedError, type ObservationStoreOptions } from './messages';

type Name = keyof ObservationStore;
type Argument<N extends Name> = Parameters<ObservationStore[N]>[0];

interface Call {
  readonly id: number;
  readonly name: Name;
  readonly argument: unknown;
}

type Reply = { readonly id: number } & ({ readonly value: unknown } | { readonly error: SerializedError });

/** The id of the first reply, which reports whether the store was opened. */
const OPEN = 0;

/** Runs in the worker thread. Opens the store and handles calls until the store is closed. */
export async function serve(port: MessagePort, open: () => Promise<ObservationStore>): Promise<void> {
  const answer = async (id: number, act: () => Promise<unknown>): Promise<void> => {
    let reply: Reply;
    try {
      reply = { id, value: await act() };
    } catch (error) {
      reply = { id, error: serializeError(error) };
    }
    port.postMessage(reply);
  };
  await answer(OPEN, async () => {
    const store = await open();
    port.on('message', ({ id, name, argument }: Call) => {
      void answer(id, () => (store[name] as (argument: unknown) => Promise<unknown>).call(store, argument)).then(() => {
        if (name === 'close') port.close();
      });
    });
  });
}

export type ThreadHost = Pick<ServiceContext<unknown>, 'onFailure' | 'failed' | 'ownsProcess'>;

/**
 * Starts the worker thread and returns a proxy for the store. Throws if the store cannot be opened. If the thread exits
 * unexpectedly, the service fails.
 */
export async function observationThread(
  program: URL | string,
  options: ObservationStoreOptions,
  host: ThreadHost,
): Promise<ObservationStore> {
  // An application's Node.js options and preloaded modules are not meant for this thread, and some prevent its start.
  const worker = new Worker(program, { workerData: options, ...(host.ownsProcess ? {} : { execArgv: [], env: {} }) });
  const exited = new Promise((resolve) => worker.once('exit', resolve));
  const waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: unknown) => void }>();
  let calls = OPEN;
  let isClosing = false;
  let hasFailed = false;

  const failed = (error: unknown): void => {
    hasFailed = true;
    for (const { reject } of waiting.values()) reject(error);
    waiting.clear();
    if (!isClosing) host.onFailure(error);
  };
  const reply = (id: number): Promise<unknown> =>
    new Promise((resolve, reject) => waiting.set(id, { resolve, reject }));
  worker.on('message', (message: Reply) => {
    const caller = waiting.get(message.id);
    waiting.delete(message.id);
    if ('error' in message) caller?.reject(deserializeError(message.error));
    else caller?.resolve(message.value);
  });
  worker.on('error', failed);
  worker.on('exit', () => {
    if (!isClosing || waiting.size > 0) failed(new Error("the observation store's thread has exited"));
  });

  /** @param handedOver selects the buffers of the argument to transfer to the worker instead of copying */
  const call =
    <N extends Name>(name: N, handedOver: (argument: Argument<N>) => readonly Uint8Array[] = () => []) =>
    async (argument?: Argument<N>): Promise<Awaited<ReturnType<ObservationStore[N]>>> => {
      // After a fatal error, the journal's state is unknown, so the claims on observations must stay as they are.
      if (name !== 'close' && (isClosing || host.failed.aborted))
        throw new SecaggError('unavailable', 'the observation store has stopped');
      calls += 1;
      const answered = reply(calls);
      const parts = argument === undefined ? [] : handedOver(argument).map(({ buffer }) => buffer as ArrayBuffer);
      worker.postMessage({ id: calls, name, argument } satisfies Call, parts);
      return (await answered) as Awaited<ReturnType<ObservationStore[N]>>;
    };
  try {
    await reply(OPEN);
  } catch (error) {
    isClosing = true;
    await worker.terminate();
    throw error;
  }
  return {
    accept: call('accept', ({ body }) => [body]),
    ingest: call('ingest', ({ pieces }) => pieces),
    names: call('names'),
    plan: call('plan'),
    putSignal: call('putSignal'),
    describeSignals: call('describeSignals'),
    findSignalReport: call('findSignalReport'),
    parseVectorBody: call('parseVectorBody', ({ body }) => [body]),
    formatVectorJson: call('formatVectorJson'),
    putVector: call('putVector'),
    prepare: call('prepare'),
    release: call('release'),
    keepClaims: call('keepClaims'),
    addEligible: call('addEligible'),
    publishedPriors: call('publishedPriors'),
    learnRounds: call('learnRounds'),
    runFeatureJob: call('runFeatureJob'),
    clear: call('clear'),
    dropOld: call('dropOld'),
    status: call('status'),
    check: call('check'),
    async close() {
      isClosing = true;
      if (!hasFailed) await call('close')();
      await exited;
    },
  };
}
