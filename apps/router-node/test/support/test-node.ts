/**
 * One real node. `start` runs it in the Jest worker. `spawn` runs it as a process, which starts more slowly, so use it
 * only to test a crash, a signal, an exit status or another build.
 */
import { dirname, join } from 'node:path';
import { RouterNodeClient } from '@secagg/client';
import {
  type Build,
  type LogLine,
  runConfigCheck,
  spawnLogged,
  type SpawnOptions,
} from '@secagg/fixtures/logged-process';
import { type Ending, type ServiceProcess } from '@secagg/fixtures/processes';
import { buildFaultyService, findShippedProgram } from '@secagg/fixtures/programs';
import { pino } from 'pino';
import { withoutChecks } from '../../../../libs/protocol/test/support/doubles';
import { type RouterNode } from '../../src/handle';
import { startRouterNode } from '../../src/service';
import { NODE_DOUBLES } from './node-doubles';

type Environment = Record<string, string>;

/** The name of a method that starts a node, for helpers that support both. */
export type Launch = 'start' | 'spawn';

interface StartOptions {
  /** The script of the store's thread, which is by default the shipped one. */
  readonly workerScript?: string;
  readonly withoutFeatures?: boolean;
}

export async function findProgram(build: Build = 'as-shipped'): Promise<string> {
  if (build === 'as-shipped') return findShippedProgram('router-node');
  return buildFaultyService('router-node', withoutChecks(NODE_DOUBLES));
}

export const findWorkerScript = (): string =>
  join(dirname(findShippedProgram('router-node')), 'observations-worker.js');

/** Runs `--check-config` and returns its exit status and output. */
export const checkConfig = (environment: Environment): string =>
  runConfigCheck(findShippedProgram('router-node'), environment);

export class TestNode {
  private readonly http: RouterNodeClient | undefined;
  private closing: Promise<unknown> | undefined;
  private isClosed = false;

  private constructor(
    private readonly host: { readonly service?: RouterNode; readonly child?: ServiceProcess },
    /** Undefined if the process exited before it listened. */
    readonly port: number | undefined,
    readonly log: readonly LogLine[],
    readonly stderr: readonly string[] = [],
  ) {
    // The timeout only guards against hangs, because a busy machine starves the store's low-priority thread.
    if (port !== undefined) this.http = new RouterNodeClient({ url: this.url, timeoutMs: 120_000 });
  }

  static async start(environment: Environment, options: StartOptions = {}): Promise<TestNode> {
    const { workerScript = findWorkerScript(), withoutFeatures = false } = options;
    const log: LogLine[] = [];
    const logger = pino(
      { level: environment.SECAGG_LOG_LEVEL ?? 'info' },
      { write: (line: string) => void log.push(JSON.parse(line) as LogLine) },
    );
    const onFailure = (error: unknown): never => {
      throw error;
    };
    const service = await startRouterNode({}, { logger, onFailure, environment, withoutFeatures, workerScript });
    return new TestNode({ service }, service.port, log);
  }

  /** Resolves when the process is listening or has exited. */
  static async spawn(environment: Environment, { build, ...options }: SpawnOptions = {}): Promise<TestNode> {
    const script = await findProgram(build);
    const { child, log, stderr } = spawnLogged({ name: 'router-node', script, environment, ...options });
    return new TestNode({ child }, await child.port.catch(() => undefined), log, stderr);
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  get client(): RouterNodeClient {
    if (!this.http) throw new Error(`the node has not started: ${this.stderr.join('')}`);
    return this.http;
  }

  /** The exit status, or undefined while the node runs. */
  get exit(): Ending | undefined {
    return this.isClosed ? { code: 0, signal: null } : this.host.child?.exit;
  }

  get pid(): number {
    return this.child.pid;
  }

  /** The service in the Jest worker, whose handlers a test can call without the cost of HTTP. */
  get service(): RouterNode {
    if (!this.host.service) throw new Error('the node runs as a process; use TestNode.start');
    return this.host.service;
  }

  /** A node in the Jest worker always stops gracefully, regardless of the signal. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.host.child) {
      this.child.signal(signal);
      return this.untilEnded();
    }
    this.closing ??= Promise.all([this.client.close(), this.service.close()]);
    await this.closing;
    this.isClosed = true;
  }

  async untilEnded(): Promise<void> {
    await this.child.ended;
    await this.http?.close();
  }

  private get child(): ServiceProcess {
    if (!this.host.child) throw new Error('the node runs in the Jest worker; use TestNode.spawn');
    return this.host.child;
  }
}
