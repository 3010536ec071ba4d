/** Replaces undici. Implements the subset of `Pool` that the clients use, on top of the simulated network. */
import { type Dispatcher } from 'undici';
import { type Network, type NetworkReply } from './network';
import { type Scheduler } from './scheduler';

type Options = Dispatcher.RequestOptions & { readonly signal?: AbortSignal | undefined };

const failure = (code: string): Error => Object.assign(new Error(`simulated: ${code}`), { code });

export function clientModule(scheduler: Scheduler, network: Network): unknown {
  class Pool {
    private readonly waiting: (() => void)[] = [];
    private open = 0;
    private readonly host: string;

    constructor(
      origin: string,
      private readonly options: { readonly connections: number },
    ) {
      this.host = new URL(origin).host;
    }

    /** The clients' only interceptor observes the opening of connections, which is not simulated. */
    compose(): this {
      return this;
    }

    /** Like undici, rejects as soon as the signal aborts, even if the request is still queued. */
    request(options: Options): Promise<unknown> {
      const { signal } = options;
      return new Promise((resolve, reject) => {
        const abort = (): void => reject(signal?.reason);
        if (signal?.aborted) abort();
        signal?.addEventListener('abort', abort, { once: true });
        void this.send(options)
          .then(resolve, reject)
          .finally(() => signal?.removeEventListener('abort', abort));
      });
    }

    async close(): Promise<void> {}

    async destroy(): Promise<void> {}

    private async send(options: Options): Promise<unknown> {
      if (this.open >= this.options.connections) await new Promise<void>((resolve) => this.waiting.push(resolve));
      this.open += 1;
      try {
        return createResponse(await this.exchange(options));
      } finally {
        this.open -= 1;
        this.waiting.shift()?.();
      }
    }

    private exchange({ method, path, headers, body, signal, headersTimeout }: Options): Promise<NetworkReply> {
      if (signal?.aborted) throw failure('UND_ERR_ABORTED');
      const { host } = this;
      const party = scheduler.running;
      const bytes = Buffer.from((body ?? '') as string);
      const length = body !== undefined && { 'content-length': String(bytes.length) };
      const request = { method, path, headers: { host, ...(headers as object), ...length }, body: bytes };
      return new Promise((resolve, reject) => {
        const finish = (result: NetworkReply | string) => {
          if (silence) silence.act = undefined;
          signal?.removeEventListener('abort', abort);
          if (typeof result === 'string') reject(failure(result));
          else resolve(result);
        };
        const giveUp = (code: string) => {
          leave();
          finish(code);
        };
        const abort = () => giveUp('UND_ERR_ABORTED');
        const silence =
          headersTimeout && scheduler.after(headersTimeout, party, () => giveUp('UND_ERR_HEADERS_TIMEOUT'));
        const leave = network.send(party, host, request, finish);
        signal?.addEventListener('abort', abort, { once: true });
      });
    }
  }
  // The simulated pool opens no connections, so it never calls a connector.
  return { Pool, buildConnector: () => undefined };
}

/** Builds an undici-style response, whose body may be truncated. */
function createResponse({ status, headers, body, isCut }: NetworkReply) {
  return {
    statusCode: status,
    headers,
    body: {
      on() {
        return this;
      },
      destroy: () => undefined,
      async *[Symbol.asyncIterator]() {
        if (body.length > 0) yield isCut ? body.subarray(0, body.length >> 1) : body;
        if (isCut) throw failure('UND_ERR_SOCKET');
      },
    },
  };
}
