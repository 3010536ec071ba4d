/** A private Prometheus server that scrapes every second. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '@secagg/test-support/wait';

const START_LIMIT_MS = 120_000;

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

export class Prometheus {
  private constructor(
    private readonly child: ChildProcess,
    private readonly url: string,
  ) {}

  /**
   * @param directory The directory that contains rules.yml. All other files are written there too.
   * @param jobs Scrape targets by job name.
   * @param tokenFiles Files with a bearer token by job name.
   */
  static async start(
    program: string,
    directory: string,
    port: number,
    jobs: Readonly<Record<string, readonly string[]>>,
    tokenFiles: Readonly<Record<string, string>> = {},
  ): Promise<Prometheus> {
    const config = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: ['rules.yml'],
      scrape_configs: Object.entries(jobs).map(([name, targets]) => ({
        job_name: name,
        ...(name in tokenFiles && { authorization: { credentials_file: tokenFiles[name] } }),
        static_configs: [{ targets }],
      })),
    };
    const file = join(directory, 'prometheus.yml');
    writeFileSync(file, JSON.stringify(config));
    const logFile = join(directory, 'prometheus.log');
    const log = openSync(logFile, 'a');
    const args = [
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(directory, 'prometheus')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ];
    const started = new Prometheus(spawn(program, args, { stdio: ['ignore', log, log] }), `http://127.0.0.1:${port}`);
    const isReady = () =>
      fetch(`${started.url}/-/ready`).then(
        ({ ok }) => ok,
        () => false,
      );
    if (!(await pollUntil(isReady, START_LIMIT_MS))) {
      await started.stop();
      throw new Error(`Prometheus did not start:\n${readFileSync(logFile, 'utf8')}`);
    }
    return started;
  }

  /**
   * Evaluates a PromQL expression.
   * @throws If Prometheus rejects the expression.
   */
  async query(expression: string): Promise<readonly Series[]> {
    const reply = await fetch(`${this.url}/api/v1/query?query=${encodeURIComponent(expression)}`);
    const { status, error, data } = (await reply.json()) as {
      status: string;
      error?: string;
      data?: { result: readonly Series[] };
    };
    if (status !== 'success' || !data) throw new Error(`${expression}: ${error}`);
    return data.result;
  }

  /** Returns the names of the alerts that are currently firing. */
  async firing(): Promise<Set<string>> {
    return new Set((await this.query('ALERTS{alertstate="firing"}')).map(({ metric }) => metric.alertname));
  }

  async stop(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const ended = once(this.child, 'exit');
    this.child.kill();
    await ended;
  }
}
