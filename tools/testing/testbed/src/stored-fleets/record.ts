/**
 * Records a stored fleet with the programs of a release, through their commands and HTTP routes only. The fleet has
 * published round 1, every node has contributed to the undecided round 2, and further requests are waiting.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Launcher } from '@secagg/fixtures/launcher';
import { freePort } from '@secagg/test-support/ports';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT, sendContributions } from '../held-round';
import { fetchWithToken, findNodeToken } from '../node-token';
import { type FindProgram } from '../release-archive';
import { ShiftedClock } from '../shifted-clock';
import { type Manifest, packFleet, type Responses } from './archive';
import { fetchResponse } from './responses';

export interface Recipe {
  readonly nodes: readonly string[];
  readonly pair: Manifest['pair'];
  /** The options of `fleet init`, apart from the coordinator. */
  readonly options: string;
  /** Stores the coordinator's data in this empty PostgreSQL database. The fleet must have no periods. */
  readonly databaseUrl?: string;
}

const COORDINATOR_DIRECTORY = 'fleet/parties/coordinator';
/** Leaves a test enough time to read the fleet before round 2 closes. */
const UNDECIDED_ROUND_MS = 3_600_000;
const WAIT_LIMIT_MS = 300_000;

class Recorder {
  private readonly root = realpathSync(mkdtempSync(join(tmpdir(), 'secagg-recording-')));
  private readonly clock = new ShiftedClock();
  private readonly launcher = new Launcher();
  private readonly nodes = new Map<string, { readonly url: string; readonly directory: string }>();
  private url = '';
  private cluster = '';
  private token = '';

  constructor(
    private readonly findProgram: FindProgram,
    private readonly recipe: Recipe,
  ) {}

  async record(): Promise<Buffer> {
    const { nodes, pair, options, databaseUrl } = this.recipe;
    const port = await freePort();
    this.url = `http://127.0.0.1:${port}`;
    await this.createFleet();
    await this.startCoordinator();
    await this.startNodes();
    // A published row takes no space in the archive, and a latency needs thousands of requests.
    for (let batch = 0; batch < 5; batch++) await this.report(1000);
    await this.contribute(1, `--max-participants ${nodes.length} --duration-ms ${HELD_ROUND_MS}`);
    await this.waitForPriors();
    await this.report(60);
    await this.contribute(2, `--max-participants ${nodes.length + 1} --duration-ms ${UNDECIDED_ROUND_MS}`);
    await this.report(20);
    const responses = await this.readResponses();
    await this.exportFiles();
    for (const service of [...this.launcher.processes.values()].reverse()) await service.stop();
    if (databaseUrl) await this.exec('pg_dump', ['--no-owner', '--file', 'coordinator.sql', databaseUrl]);
    rmSync(join(this.root, COORDINATOR_DIRECTORY, 'manual.json'));
    const { cluster, token } = this;
    return packFleet(this.root, { options, cluster, nodes, pair, token, timeMs: this.clock.nowMs, port, responses });
  }

  async close(): Promise<void> {
    await this.launcher.killAll();
    rmSync(this.root, { recursive: true });
  }

  private async createFleet(): Promise<void> {
    const { options } = this.recipe;
    this.cluster = String((await this.run(`fleet init acme --coordinator ${this.url} ${options}`)).cluster);
    this.token = String((await this.run('login add reader --role operator --file logins')).token);
  }

  /** The stored configuration retains its schedule, so the recording starts its rounds under a copy. */
  private async startCoordinator(): Promise<void> {
    const { databaseUrl } = this.recipe;
    const database = databaseUrl ? { databaseUrl, dataDir: undefined } : {};
    const directory = join(this.root, COORDINATOR_DIRECTORY);
    const saved = JSON.parse(readFileSync(join(directory, 'coordinator.json'), 'utf8')) as { clusters: object[] };
    const clusters = [{ ...saved.clusters[0], trigger: { kind: 'manual' } }];
    writeFileSync(join(directory, 'manual.json'), JSON.stringify({ ...saved, ...database, clusters }));
    const environment = { SECAGG_LOGINS_FILE: join(this.root, 'logins') };
    await this.start('coordinator', `${COORDINATOR_DIRECTORY}/manual.json`, environment);
  }

  private async startNodes(): Promise<void> {
    const { nodes } = this.recipe;
    for (const id of nodes) await this.run(`join ${this.url} @fleet/invitations/${id}.txt --dir ${id}`);
    await this.run('routers approve --all');
    for (const id of nodes) {
      const file = `${id}/router-node.json`;
      const url = await this.start('router-node', file, { ...HELD_SLOT, SECAGG_PORT: '0' });
      this.nodes.set(id, { url, directory: join(this.root, id) });
    }
    const hasEpoch = () => fetchResponse(`${this.url}/v1/epochs/current`, this.token).then(Boolean, () => false);
    await eventually('a committee', hasEpoch, WAIT_LIMIT_MS);
    await this.waitForPolls();
  }

  /** Waits until every node is active. After a skip of the clock, a node is inactive until its next poll. */
  private waitForPolls(): Promise<void> {
    const haveAllPolled = async (): Promise<boolean> => {
      const response = await fetch(`${this.url}/metrics`, { headers: { authorization: `Bearer ${this.token}` } });
      const [, count] = /^federation_nodes_active (\d+)$/m.exec(await response.text()) ?? [];
      return Number(count) === this.nodes.size;
    };
    return eventually('every node to poll', haveAllPolled, WAIT_LIMIT_MS);
  }

  private async report(count: number): Promise<void> {
    const createRow = (i: number) => ({ ...this.recipe.pair, success: i % 10 > 0, latency_s: 1 + (i % 3) });
    const body = JSON.stringify(Array.from({ length: count }, (_, i) => createRow(i)));
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    for (const { url, directory } of this.nodes.values()) {
      const response = await fetchWithToken(directory, `${url}/v1/observations`, request);
      const text = await response.text();
      if (!response.ok) throw new Error(`cannot report requests: status ${response.status}: ${text}`);
    }
  }

  /** Starts a round, after skipping the rest of its period if it has one, and lets every node contribute. */
  private async contribute(round: number, options: string): Promise<void> {
    const command = `round start ${this.url} --cluster ${this.cluster} --operator fleet/parties/operator ${options}`;
    let problem = '';
    const start = async (): Promise<boolean> => {
      problem = await this.run(command).then(() => '', String);
      const dueAt = /is due at (\S+) at the earliest/.exec(problem)?.[1];
      if (dueAt) this.clock.advanceTo(Date.parse(dueAt) + 1);
      if (problem) await pause(1000).then(() => this.waitForPolls());
      return problem === '';
    };
    if (!(await pollUntil(start, WAIT_LIMIT_MS))) throw new Error(problem);
    await sendContributions(this.clock, [...this.nodes.values()], round);
  }

  private async waitForPriors(): Promise<void> {
    for (const { url, directory } of this.nodes.values()) {
      const hasRound = async (): Promise<boolean> => {
        const pack = await fetchResponse(`${url}/v1/priors`, findNodeToken(directory)).catch(() => undefined);
        return (pack as { rounds?: unknown[] } | undefined)?.rounds?.length === 1;
      };
      await eventually(`round 1 in the priors of ${directory}`, hasRound, WAIT_LIMIT_MS);
    }
  }

  private async readResponses(): Promise<Record<string, Responses>> {
    const read = async (url: string, token: string | undefined, paths: readonly string[]): Promise<Responses> =>
      Object.fromEntries(
        await Promise.all(paths.map(async (path) => [path, await fetchResponse(url + path, token)] as const)),
      );
    const cluster = ['rounds', 'rounds/1/outcome', 'rounds/1/transcript', 'signal'];
    const coordinator = ['/v1/fleet', ...cluster.map((path) => `/v1/clusters/${this.cluster}/${path}`)];
    const responses: Record<string, Responses> = { coordinator: await read(this.url, this.token, coordinator) };
    const history = `/v1/history?${new URLSearchParams(this.recipe.pair).toString()}`;
    for (const [id, { url, directory }] of this.nodes)
      responses[id] = await read(url, findNodeToken(directory), [
        '/v1/signal',
        history,
        '/v1/budget/history',
        '/v1/status',
      ]);
    return responses;
  }

  /** Writes the first node's priors and backup, and the coordinator's backup. */
  private async exportFiles(): Promise<void> {
    const [[id, { url, directory }]] = this.nodes;
    const token = findNodeToken(directory) ? ['--token-file', `${id}/token.key`] : [];
    const pack = await this.exec(process.execPath, [this.findProgram('cli'), 'priors', 'export', url, ...token]);
    writeFileSync(join(this.root, 'pack.json'), pack);
    await this.run(`backup ${id}/data node.backup`);
    await this.run(
      `backup ${this.recipe.databaseUrl ? '--postgres' : `${COORDINATOR_DIRECTORY}/data`} coordinator.backup`,
    );
  }

  private start(name: 'coordinator' | 'router-node', file: string, settings: Record<string, string>): Promise<string> {
    const environment = { ...this.clock.environment, ...settings, SECAGG_CONFIG: join(this.root, file) };
    return this.launcher.spawn({ name: file, script: this.findProgram(name), cwd: this.root, environment }).url;
  }

  private async run(line: string): Promise<Record<string, unknown>> {
    const output = await this.exec(process.execPath, [this.findProgram('cli'), ...line.split(' '), '--json']);
    return JSON.parse(output) as Record<string, unknown>;
  }

  private async exec(command: string, args: readonly string[]): Promise<string> {
    const env = { PATH: process.env.PATH, DATABASE_URL: this.recipe.databaseUrl, ...this.clock.environment };
    return (await promisify(execFile)(command, args, { cwd: this.root, env })).stdout;
  }
}

/** Runs a fleet with these programs, and returns its archive. */
export async function recordFleet(findProgram: FindProgram, recipe: Recipe): Promise<Buffer> {
  const recorder = new Recorder(findProgram, recipe);
  try {
    return await recorder.record();
  } finally {
    await recorder.close();
  }
}
