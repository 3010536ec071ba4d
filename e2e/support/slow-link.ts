/** A TCP relay that imitates a slow network link. All of its connections share one rate in each direction. */
import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { getPort } from '@secagg/test-support/ports';

const BYTES_PER_MS_AT_ONE_MBIT = 125;
/** Connections take turns in pieces of this size, so that a download does not block the polls for long. */
const PIECE_BYTES = 8 * 1024;
/** How much idle time a link may use later. It compensates for late timers. */
const BURST_MS = 100;

export interface SlowLink {
  readonly port: number;
  stop(): void;
}

function createLimiter(mbits: number): (source: AsyncIterable<Buffer>) => AsyncIterable<Buffer> {
  let freeAtMs = 0;
  return async function* limit(source) {
    for await (const chunk of source) {
      for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
        const piece = chunk.subarray(at, at + PIECE_BYTES);
        freeAtMs = Math.max(freeAtMs, performance.now() - BURST_MS) + piece.length / (mbits * BYTES_PER_MS_AT_ONE_MBIT);
        if (freeAtMs > performance.now()) await pause(freeAtMs - performance.now());
        yield piece;
      }
    }
  };
}

/** Relays a free loopback port to `targetPort`, at `mbits` Mbit/s. */
export async function startSlowLink(targetPort: number, mbits: number): Promise<SlowLink> {
  const [upload, download] = [createLimiter(mbits), createLimiter(mbits)];
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const target = connect({ port: targetPort, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
    for (const socket of [client, target]) sockets.add(socket.once('close', () => sockets.delete(socket)));
    const relay = (from: Socket, limit: typeof upload, to: Socket): Promise<void> =>
      pipeline(limit(from.iterator({ destroyOnReturn: false })), to);
    Promise.all([relay(client, upload, target), relay(target, download, client)])
      .catch(() => undefined)
      .finally(() => [client, target].forEach((socket) => socket.destroy()));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    port: getPort(server),
    stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
