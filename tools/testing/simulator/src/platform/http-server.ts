/**
 * Replaces the node:http server. Requests arrive from the simulated network as real Node.js request and response
 * objects, so the service code runs unchanged.
 */
import { EventEmitter } from 'node:events';
import { IncomingMessage, type Server, ServerResponse } from 'node:http';
import { type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { BEGINNING_MS } from './globals';
import { type Network, type NetworkReply, type NetworkRequest } from './network';
import { type Party } from './party';
import { type Scheduler } from './scheduler';

type Listener = (request: IncomingMessage, response: ServerResponse) => void;

export function serverModule(scheduler: Scheduler, network: Network): unknown {
  class SimulatedServer extends EventEmitter {
    maxConnections = Infinity;
    private readonly sockets = new Set<Connection>();
    private readonly party = scheduler.running;
    private port = 0;
    private stopListening?: () => void;

    listen({ port }: { port: number }, done: () => void): void {
      this.port = port;
      this.stopListening = network.listen(port, { party: this.party, accept: this.accept.bind(this) });
      scheduler.after(0, this.party, done);
    }

    address(): { port: number } {
      return { port: this.port };
    }

    close(done: () => void): void {
      this.stopListening?.();
      const poll = () => (this.sockets.size === 0 ? done() : void scheduler.after(10, this.party, poll));
      poll();
    }

    closeIdleConnections(): void {}

    closeAllConnections(): void {
      for (const socket of this.sockets) socket.destroy();
    }

    private accept(from: Party, request: NetworkRequest, reply: (reply: NetworkReply) => void): () => void {
      const socket = new Connection(from.address, request.isUnread);
      this.sockets.add(socket);
      socket.once('close', () => this.sockets.delete(socket));
      this.emit('connection', socket);
      const incoming = createRequest(socket, request);
      const response = new ServerResponse(incoming);
      // The simulated network delivers a body in one piece, so the body needs no framing.
      response.useChunkedEncodingByDefault = false;
      // The default Date header would use the real clock.
      response.sendDate = false;
      response.setHeader('date', new Date(BEGINNING_MS + scheduler.nowMs + scheduler.running.clockMs()).toUTCString());
      response.assignSocket(socket as unknown as Socket);
      // A large response waits for this event, which the server of node:http forwards.
      socket.on('drain', () => response.emit('drain'));
      if (request.isUnread) {
        const over = network.beginUnread(scheduler.running);
        socket.once('close', () => {
          over();
          response.emit('close');
        });
      }
      const end = response.end.bind(response) as (...given: unknown[]) => ServerResponse;
      // The kernel accepts the last bytes immediately and delivers them even if the process crashes right afterwards.
      response.end = (...given: unknown[]) => {
        end(...given);
        if (!response.destroyed && !request.isUnread) reply(socket.parseReply(response));
        return response;
      };
      response.once('finish', () => {
        // Emit `close` after the last byte is written, as node:http does.
        process.nextTick(() => {
          response.emit('close');
          socket.destroy();
        });
      });
      this.emit('request', incoming, response);
      return () => {
        if (response.writableFinished) return;
        socket.destroy();
        incoming.destroy();
        response.destroy();
        response.emit('close');
      };
    }
  }
  return {
    createServer: (_options: unknown, listener: Listener) =>
      new SimulatedServer().on('request', listener) as unknown as Server,
    IncomingMessage,
    ServerResponse,
  };
}

function createRequest(socket: Connection, { method, path, headers, body, isCut }: NetworkRequest): IncomingMessage {
  const incoming = new IncomingMessage(socket as unknown as Socket);
  Object.assign(incoming, { method, url: path, httpVersion: '1.1', httpVersionMajor: 1, httpVersionMinor: 1 });
  incoming.headers = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
  if (body.length > 0) incoming.push(isCut ? body.subarray(0, body.length >> 1) : body);
  if (isCut) process.nextTick(() => incoming.destroy());
  else {
    incoming.complete = true;
    incoming.push(null);
  }
  return incoming;
}

/** A socket for a single request, which records everything that the service writes. */
class Connection extends Duplex {
  private readonly written: Buffer[] = [];

  constructor(
    readonly remoteAddress: string,
    private readonly isUnread = false,
  ) {
    // The default differs between versions of Node.js.
    super({ highWaterMark: 65_536 });
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.isUnread) return;
    this.written.push(chunk);
    done();
  }

  parseReply(response: ServerResponse): NetworkReply {
    const bytes = Buffer.concat(this.written);
    const body = bytes.subarray(bytes.indexOf('\r\n\r\n') + 4);
    const headers = response.getHeaders() as Record<string, string>;
    return { status: response.statusCode, headers, body };
  }
}
