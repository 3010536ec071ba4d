/**
 * A minimal HTTP client for prebuilt contributions. It does as little work as possible, because it shares the CPU with
 * the services being measured.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** Connections per service. Like a router, each connection has one contribution in flight at a time. */
const CONNECTIONS = 96;
/** The number of distinct warm-up contributions, and the total number of warm-up requests per service. */
const WARM_UP = { contributions: 256, requests: 5120 };
/** The HTTP statuses of responses that contain a receipt. */
const ACCEPTED = 201;
const ALREADY_ACCEPTED = 200;
/** The read buffer size, which exceeds any receipt. */
const RESPONSE_BYTES = 8192;

export class Sender {
  private constructor(
    private readonly connections: readonly Connection[],
    private readonly path: string,
    private readonly services: number,
  ) {}

  static async to(urls: readonly string[], path: string): Promise<Sender> {
    const connections = Array.from({ length: CONNECTIONS * urls.length }, (_, i) =>
      Connection.to(urls[i % urls.length]),
    );
    return new Sender(await Promise.all(connections), path, urls.length);
  }

  /**
   * Warms up the services by repeatedly posting the first contributions, and returns the remaining ones. A service is
   * twice as fast after 5,000 contributions as after 1,000.
   */
  async warmUp(bodies: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
    const first = bodies.slice(0, Math.min(WARM_UP.contributions, bodies.length >> 1));
    await this.post(first);
    const repeats = first.length > 0 ? this.services * WARM_UP.requests - first.length : 0;
    await this.post(
      Array.from({ length: repeats }, (_, i) => first[i % first.length]),
      ALREADY_ACCEPTED,
    );
    return bodies.slice(first.length);
  }

  /** Resolves once every contribution has a receipt. Rejects on any other response. */
  async post(bodies: readonly Uint8Array[], status = ACCEPTED): Promise<void> {
    let next = 0;
    const through = async (connection: Connection): Promise<void> => {
      for (let i = next++; i < bodies.length; i = next++) await connection.post(this.path, bodies[i], status);
    };
    await Promise.all(this.connections.map(through));
  }

  close(): void {
    for (const connection of this.connections) connection.close();
  }
}

class Connection {
  private readonly socket: Socket;
  private expected = '';
  private answer = '';
  private settle: { resolve(): void; reject(error: Error): void } | undefined;

  private constructor(url: URL) {
    const read = (length: number, buffer: Uint8Array): boolean => {
      this.answer += (buffer as Buffer).toString('latin1', 0, length);
      this.checkResponse();
      return true;
    };
    this.socket = connect({
      host: url.hostname,
      port: Number(url.port),
      noDelay: true,
      onread: { buffer: Buffer.alloc(RESPONSE_BYTES), callback: read },
    });
    this.socket.on('error', (error) => this.settle?.reject(error));
    this.socket.on('close', () => this.settle?.reject(new Error('the service closed the connection')));
  }

  static async to(url: string): Promise<Connection> {
    const connection = new Connection(new URL(url));
    await once(connection.socket, 'connect');
    return connection;
  }

  post(path: string, body: Uint8Array, status: number): Promise<void> {
    const head = `POST ${path} HTTP/1.1\r\nhost: secagg\r\ncontent-type: application/cbor\r\ncontent-length: ${body.length}\r\n\r\n`;
    return new Promise((resolve, reject) => {
      this.settle = { resolve, reject };
      this.expected = `HTTP/1.1 ${status} `;
      this.answer = '';
      this.socket.write(Buffer.concat([Buffer.from(head), body]), (error) => {
        if (error) reject(error);
      });
    });
  }

  close(): void {
    this.socket.destroy();
  }

  /** Settles the pending request once the response is complete. A receipt has the expected status and a body. */
  private checkResponse(): void {
    const end = this.answer.indexOf('\r\n\r\n');
    if (end < 0) return;
    const length = Number(/\r\ncontent-length: (\d+)/i.exec(this.answer)?.[1]);
    if (!this.answer.startsWith(this.expected) || !(length > 0))
      this.settle?.reject(new Error(`unexpected response to a contribution: ${this.answer.slice(0, end)}`));
    else if (this.answer.length >= end + 4 + length) this.settle?.resolve();
  }
}
