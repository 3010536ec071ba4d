/**
 * Runs the observation store in a worker thread. This file contains both the worker's side and the main thread's proxy.
 */
import { type MessagePort, Worker } from 'node:worker_threads';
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

/**
 * Starts the worker thread and returns a proxy for the store. Throws if the store cannot be opened.
 * @param onFailure called if the thread exits unexpectedly
 */
export async function observationThread(
  program: URL | string,
  options: ObservationStoreOptions,
  onFailure: (error: unknown) => void,
): Promise<ObservationStore> {
  const worker = new Worker(program, { workerData: options });
  const waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: unknown) => void }>();
  let calls = OPEN;
  let isClosing = false;

  const failed = (error: unknown): void => {
    for (const { reject } of waiting.values()) reject(error);
    waiting.clear();
    if (!isClosing) onFailure(error);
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
      if (name === 'close') isClosing = true;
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
    putVector: call('putVector'),
    prepare: call('prepare'),
    release: call('release'),
    keepClaims: call('keepClaims'),
    removeOutageFailures: call('removeOutageFailures'),
    loadUsage: call('loadUsage'),
    saveUsage: call('saveUsage'),
    learnRounds: call('learnRounds'),
    priors: call('priors'),
    provisionalPriors: call('provisionalPriors'),
    history: call('history'),
    clear: call('clear'),
    dropOld: call('dropOld'),
    status: call('status'),
    check: call('check'),
    close: call('close'),
  };
}
