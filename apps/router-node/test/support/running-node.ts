/**
 * Runs nodes in the test's own process, which starts three times faster. Use it unless the test needs a real process.
 */
import { type RouterNodeClient } from '@secagg/client';
import { type Ending } from '@secagg/sandbox/processes';
import { pino } from 'pino';
import { request } from 'undici';
import { type RouterNode } from '../../src/handle';
import { startRouterNode } from '../../src/service';

import { TestFleet } from './fleet';
import { createClient, type LogLine, type NodeProcess, observationProgram } from './node-process';

export class LocalNode {
  /** Mirrors a process's exit status. Undefined while the node runs. */
  exit: Ending | undefined;
  private stopped: Promise<unknown> | undefined;

  private constructor(
    private readonly node: RouterNode,
    readonly client: RouterNodeClient,
    readonly log: readonly LogLine[],
  ) {}

  get url(): string {
    return this.node.url;
  }

  /** @param observations the script of the store's thread, which is by default the shipped one */
  static async start(
    environment: Record<string, string>,
    observations?: string,
    withoutFeatures = false,
  ): Promise<LocalNode> {
    const log: LogLine[] = [];
    const node = await startRouterNode(
      {},
      {
        logger: pino(
          { level: environment.SECAGG_LOG_LEVEL ?? 'info' },
          { write: (line: string) => void log.push(JSON.parse(line) as LogLine) },
        ),
        onFailure: (error) => {
          throw error;
        },
        environment,
        withoutFeatures,
        workerScript: observations ?? (await observationProgram()),
      },
    );
    return new LocalNode(node, createClient(node.url), log);
  }

  get port(): number {
    return this.node.port;
  }

  /** Runs the handler of `POST /v1/rank` without the cost of HTTP. */
  rank: RouterNode['rank'] = (body) => this.node.rank(body);

  /** Always stops gracefully, regardless of the signal. */
  async stop(_signal?: NodeJS.Signals): Promise<void> {
    this.stopped ??= Promise.all([this.client.close(), this.node.close()]);
    await this.stopped;
    this.exit = { code: 0, signal: null };
  }
}

export type AnyNode = LocalNode | NodeProcess;

export interface TestNode {
  readonly fleet: TestFleet;
  readonly url: string;
  start(overrides?: Record<string, string>): Promise<void>;
  stop(): Promise<void>;
  call(
    method: 'GET' | 'POST',
    path: string,
    body?: string | Uint8Array,
    headers?: Record<string, string>,
  ): Promise<Answer>;
  rank: LocalNode['rank'];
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
export function useTestNode(): TestNode {
  let fleet: TestFleet;
  let node: LocalNode | undefined;
  beforeEach(() => {
    fleet = new TestFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  });
  afterEach(async () => {
    await node?.stop();
    node = undefined;
    fleet.remove();
  });
  const call: TestNode['call'] = async (method, path, body, headers = { 'content-type': 'application/json' }) => {
    const answer = await request(`http://127.0.0.1:${node?.port}${path}`, {
      method,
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
    async start(overrides = {}) {
      node = await LocalNode.start(fleet.environment('router-0', 9, { SECAGG_LOG_LEVEL: 'trace', ...overrides }));
    },
    async stop() {
      await node?.stop();
      node = undefined;
    },
    call,
    rank: (body) => (node as LocalNode).rank(body),
    async waiting() {
      const { json } = await call('GET', '/v1/names');
      return Object.fromEntries(
        (json?.keys as { key: string; waiting: number }[]).map(({ key, waiting }) => [key, waiting]),
      );
    },
    logged: () => JSON.stringify(node?.log ?? []),
  };
}
