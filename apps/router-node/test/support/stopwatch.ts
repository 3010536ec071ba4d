/** Measures the time from an announcement to a node's next poll, as a coordinator or network observer could. */
import { type IncomingMessage, type ServerResponse } from 'node:http';

export class Stopwatch {
  private readonly announcedMs = new Map<string, number>();
  private readonly gapsMs = new Map<string, number>();

  /** Call this for every request. */
  see({ url = '' }: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(url, 'http://localhost');
    const router = searchParams.get('router');
    if (!pathname.endsWith('/rounds/open') || router === null) return;
    const announced = this.announcedMs.get(router);
    if (announced !== undefined && !this.gapsMs.has(router)) this.gapsMs.set(router, performance.now() - announced);
    // Read the clock before the write, because this process may be paused while the node already has the response.
    const end = response.end.bind(response);
    response.end = (body?: unknown) => {
      if (response.statusCode === 200 && !this.announcedMs.has(router)) this.announcedMs.set(router, performance.now());
      return end(body);
    };
  }

  /** Call this before each round. */
  reset(): void {
    this.announcedMs.clear();
    this.gapsMs.clear();
  }

  /** Returns the time at which the announcement was sent to the router, if it has been. */
  announced(router: string): number | undefined {
    return this.announcedMs.get(router);
  }

  /** Returns the time from the announcement to the router's next poll, if that poll has arrived. */
  gap(router: string): number | undefined {
    return this.gapsMs.get(router);
  }
}
