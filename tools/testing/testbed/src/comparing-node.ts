/**
 * Runs the command `secagg start`, which sets up a node that belongs to no fleet, with comparisons of the models in
 * mock-gateway.ts. The fixture retains the command's output, which the tests check.
 */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Recommendations, recommendationsSchema } from '@secagg/comparison/report-schema';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { pollUntil } from '@secagg/test-support/wait';
import { createPayload, MOCK_KEY } from '@secagg/test-support/mock-gateway';

export const CLI = findShippedProgram('cli');

export class ComparingNode {
  readonly directory = join(mkdtempSync(join(tmpdir(), 'comparing-')), 'secagg-node');
  /** The output of the latest start. */
  output = '';
  url = '';
  process!: ServiceProcess;

  static async start(gatewayUrl: string, ...extra: string[]): Promise<ComparingNode> {
    const node = new ComparingNode();
    const options = `--port ${await freePort()} --gateway ${gatewayUrl} --judge judge --candidates worse,better --traffic all`;
    await node.run({ SECAGG_GATEWAY_KEY: MOCK_KEY }, [...options.split(' '), ...extra]);
    return node;
  }

  get token(): string {
    return readFileSync(join(this.directory, 'token.key'), 'utf8').trim();
  }

  async run(environment: Record<string, string> = {}, options: readonly string[] = []): Promise<void> {
    this.output = '';
    this.process = new ServiceProcess({
      name: 'secagg start',
      script: CLI,
      args: ['start', '--dir', this.directory, ...options],
      onLine: (line) => (this.output += `${line}\n`),
      environment,
    });
    this.url = await this.process.url;
  }

  request(path: string, body?: unknown, token = this.token): Promise<Response> {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    return fetch(
      this.url + path,
      body === undefined ? { headers } : { headers, method: 'POST', body: JSON.stringify(body) },
    );
  }

  async requestJson(path: string, body?: unknown): Promise<unknown> {
    return (await this.request(path, body)).json();
  }

  sendLogs(count: number, create: (index: number) => object = createPayload): Promise<unknown> {
    return this.requestJson(
      '/v1/ingest/litellm',
      Array.from({ length: count }, (_, i) => create(i)),
    );
  }

  async getReport(): Promise<Recommendations> {
    return recommendationsSchema.parse(await this.requestJson('/v1/recommendations'));
  }

  /** @param drive sends further traffic after each unsuccessful check */
  async waitForSummary(text: string, drive?: () => Promise<unknown>): Promise<void> {
    const isShown = async () => {
      if ((await this.getReport()).summary.includes(text)) return true;
      await drive?.();
      return false;
    };
    if (!(await pollUntil(isShown, 280_000)))
      throw new Error(`expected "${text}" in ${JSON.stringify(await this.getReport())}`);
  }

  readData(): string {
    const data = join(this.directory, 'data');
    return readdirSync(data)
      .map((name) => readFileSync(join(data, name), 'latin1'))
      .join();
  }
}
