/** Gives each test of a spec its own `TestNode`, for tests of routes that need no coordinator. */
import { freePort } from '@secagg/test-support/ports';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { type RouterNode } from '../../src/handle';
import { NodeFleet } from './fleet';
import { TestNode } from './test-node';

export interface NodeHandle {
  readonly fleet: NodeFleet;
  readonly url: string;
  /** Returns the node's settings. */
  environment(overrides?: Record<string, string>): Record<string, string>;
  start(overrides?: Record<string, string>): Promise<void>;
  stop(): Promise<void>;
  call(
    method: 'GET' | 'POST',
    path: string,
    body?: string | Uint8Array,
    headers?: Record<string, string>,
  ): Promise<Answer>;
  /** Runs the handler of `POST /v1/rank` without the cost of HTTP. */
  rank: RouterNode['rank'];
  /** Returns the number of waiting observations by key. */
  waiting(): Promise<Record<string, number>>;
  /** Returns everything that the node has logged. */
  logged(): string;
}

export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly json: Record<string, unknown> | undefined;
}

/** Provides a node with an unreachable coordinator. Each test starts it, and it is stopped after each test. */
export function useTestNode(): NodeHandle {
  let fleet: NodeFleet;
  let node: TestNode | undefined;
  let unreachablePort: number;
  const environment: NodeHandle['environment'] = (overrides) =>
    fleet.environment('router-0', unreachablePort, overrides);
  beforeAll(async () => {
    unreachablePort = await freePort();
  });
  beforeEach(() => {
    fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  });
  afterEach(async () => {
    await node?.stop();
    node = undefined;
    fleet.remove();
  });
  const call: NodeHandle['call'] = async (method, path, body, headers = { 'content-type': 'application/json' }) => {
    const answer = await request(`http://127.0.0.1:${node?.port}${path}`, {
      method,
      ...(path === '/metrics' && { headers: SCRAPE_HEADERS }),
      ...(body === undefined ? {} : { body, headers }),
    });
    const text = await answer.body.text();
    const isJson = String(answer.headers['content-type'] ?? '').includes('json');
    return {
      status: answer.statusCode,
      text,
      json: isJson ? (JSON.parse(text) as Record<string, unknown>) : undefined,
    };
  };
  return {
    get fleet() {
      return fleet;
    },
    get url() {
      return `http://127.0.0.1:${node?.port}`;
    },
    environment,
    async start(overrides = {}) {
      node = await TestNode.start(environment({ SECAGG_LOG_LEVEL: 'trace', ...overrides }));
    },
    async stop() {
      await node?.stop();
      node = undefined;
    },
    call,
    rank: (body) => (node as TestNode).service.rank(body),
    async waiting() {
      const { json } = await call('GET', '/v1/names');
      return Object.fromEntries(
        (json?.keys as { key: string; waiting: number }[]).map(({ key, waiting }) => [key, waiting]),
      );
    },
    logged: () => JSON.stringify(node?.log ?? []),
  };
}
