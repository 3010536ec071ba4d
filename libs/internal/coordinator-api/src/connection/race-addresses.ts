/**
 * Opens a TCP connection to the first address that responds (Happy Eyeballs, RFC 8305 sections 4 and 5).
 *
 * The `autoSelectFamily` option of Node.js is unsuitable, because it abandons an attempt when it starts the next. A
 * distant server's only reachable address then never connects.
 */
import { type LookupAddress } from 'node:dns';
import { connect, type Socket } from 'node:net';
import { ConnectionError } from './connection-error';

/** The "Connection Attempt Delay" that RFC 8305 recommends. */
const ATTEMPT_DELAY_MS = 250;
/** TCP keep-alive probes stop a NAT from forgetting a connection during a long poll, which is silent for 25 s. */
const KEEP_ALIVE_MS = 10_000;

/** Alternates the address families, starting with that of the first address. */
export function interleaveFamilies(addresses: readonly LookupAddress[]): string[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0].family);
  const others = addresses.filter(({ family }) => family !== addresses[0].family);
  const alternating = addresses.flatMap((_, index) => [preferred.at(index), others.at(index)]);
  return [...new Set(alternating.flatMap((entry) => entry?.address ?? []))];
}

/**
 * Returns the first socket that connects, and closes the others.
 * @param onProgress receives the state of every attempt so far, whenever it changes
 * @throws ConnectionError with each address's cause if all attempts fail, or the reason of `signal` if it aborts
 */
export function raceAddresses(
  addresses: readonly LookupAddress[],
  port: number,
  signal: AbortSignal,
  onProgress: (attempts: string) => void,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const untried = interleaveFamilies(addresses);
    const connecting = new Set<Socket>();
    const outcomes = new Map<string, string>();
    let timer: ReturnType<typeof setTimeout> | undefined;

    const describeAttempts = (): string =>
      [...outcomes].map(([address, outcome]) => `${formatAddress(address, port)} (${outcome})`).join(', ');
    const stop = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      for (const socket of connecting) socket.destroy();
      connecting.clear();
    };
    const fail = (error: unknown): void => {
      stop();
      reject(error);
    };
    const abort = (): void => fail(signal.reason);
    const start = (host: string): void => {
      const socket = connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS });
      connecting.add(socket);
      outcomes.set(host, 'no response');
      socket.once('connect', () => {
        connecting.delete(socket);
        stop();
        resolve(socket);
      });
      socket.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        if (!connecting.delete(socket)) return;
        outcomes.set(host, code ?? message);
        if (connecting.size > 0 || untried.length > 0) return startNext();
        // Use the code of the last failure, because an address without a route fails first and explains least.
        fail(new ConnectionError(code, `failed to connect to ${describeAttempts()}`));
      });
    };
    const startNext = (): void => {
      clearTimeout(timer);
      const host = untried.shift();
      if (host !== undefined) start(host);
      if (untried.length > 0) timer = setTimeout(startNext, ATTEMPT_DELAY_MS);
      onProgress(describeAttempts());
    };
    signal.addEventListener('abort', abort, { once: true });
    startNext();
  });
}

const formatAddress = (address: string, port: number): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
