/** A TCP proxy that counts one node's bytes, including HTTP headers, and extrapolates them to a day. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';

type Traffic = Record<'downloaded' | 'uploaded', number>;

const REQUEST_LINE = /^[A-Z]+ (\/[^ ?]*)\S* HTTP\/1\.1\r\n/;
/** A node polls these paths hourly. A window of one minute would miss such a poll, or count it 60 times too often. */
const HOURLY_PATH = /\/(budget|catalogue)$/;

export class CountingProxy {
  readonly server: Server;
  /** The traffic since the window started, without the hourly polls. */
  private readonly frequent: Traffic = { downloaded: 0, uploaded: 0 };
  /** The latest poll of each hourly path, even if it preceded the window. */
  private readonly hourly = new Map<string, Traffic>();

  constructor(port: number) {
    this.server = createServer((node) => this.forward(node, connect(port, '127.0.0.1')));
  }

  startWindow(): void {
    this.frequent.downloaded = 0;
    this.frequent.uploaded = 0;
  }

  /** @param windowMs the time since {@link startWindow} */
  estimateDailyBytes(direction: keyof Traffic, windowMs: number): number {
    const hourlyBytes = [...this.hourly.values()].reduce((sum, poll) => sum + poll[direction], 0);
    return (this.frequent[direction] * DAY_MS) / windowMs + (hourlyBytes * DAY_MS) / HOUR_MS;
  }

  /** A node does not pipeline, so each request starts a chunk, and a response belongs to the latest request. */
  private forward(node: Socket, coordinator: Socket): void {
    let traffic = this.frequent;
    node.on('data', (chunk) => {
      const path = REQUEST_LINE.exec(chunk.toString('latin1'))?.[1];
      if (path) traffic = this.startRequest(path);
      traffic.uploaded += chunk.length;
    });
    coordinator.on('data', (chunk) => (traffic.downloaded += chunk.length));
    node.on('error', () => coordinator.destroy());
    coordinator.on('error', () => node.destroy());
    node.pipe(coordinator).pipe(node);
  }

  private startRequest(path: string): Traffic {
    if (!HOURLY_PATH.test(path)) return this.frequent;
    const poll = { downloaded: 0, uploaded: 0 };
    this.hourly.set(path, poll);
    return poll;
  }
}
