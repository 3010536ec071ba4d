/**
 * Five nodes compare two models through a real LiteLLM, with the default noise, until one model degrades. A sixth
 * member, which is on the committee, runs the last release and reports ordinary requests.
 *
 * Unlike a default fleet, the nodes draw every request, and the test starts the rounds and sets their delays.
 *
 * The noise is at most 21.5 on a round's count of comparisons and 8.1 on its sum, which falls by 150. The rule missed
 * this fall in 1 of 500,000 simulated runs. It tests nothing before the last round, so no earlier alarm can interfere.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json as readJson } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { RouterNodeClient } from '@secagg/client';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { callLitellm, deployment, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { freePort, listen } from '@secagg/test-support/ports';
import { eventually, forEachConcurrently } from '@secagg/test-support/wait';
import { extractRelease } from '@secagg/testbed/last-release';
import {
  createQuestion,
  MOCK_KEY,
  MOCK_MODELS,
  type MockGateway,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { Services } from '../support/services';
import { json, secagg } from '../../apps/cli/test/support/secagg';

const NODES = 5;
const COMPARISONS = { healthy: 160, degraded: 300 };
/** Small batches keep LiteLLM's queue short, even on a busy machine. */
const BATCH = 40;
const WAIT_MS = 300_000;
const NODE_SETTINGS = { SECAGG_PORT: '0', SECAGG_PREPARE_MS: '5000', SECAGG_SEND_SPREAD_MS: '0' };

jest.setTimeout(1_200_000);

(litellmProgram ? describe : describe.skip)('after a watched model has degraded', () => {
  const services = new Services();
  const nodes: { url: string; token: string; client: RouterNodeClient }[] = [];
  let root: string;
  let findReleased: ReturnType<typeof extractRelease>;
  let provider: MockGateway;
  let litellm: Litellm;
  let released: { process: ServiceProcess; client: RouterNodeClient };
  let coordinator: { url: string; cluster: string };
  let questions = 0;

  const run = (line: string) => json(...line.split(' '));
  const runReleased = (line: string) =>
    promisify(execFile)(process.execPath, [findReleased('cli'), ...line.split(' ')], { env: process.env });
  const findOwner = (row: object): number => Number(/question (\d+)/.exec(JSON.stringify(row))?.[1]) % NODES;

  /** One LiteLLM stands for five gateways: each node receives all logged calls about every fifth question. */
  const relay = createServer((request, response) => {
    const forward = (rows: object[]) =>
      nodes.map(({ url, token }, i) =>
        fetch(`${url}/v1/ingest/litellm`, {
          method: 'POST',
          headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json', connection: 'close' },
          body: JSON.stringify(rows.filter((row) => findOwner(row) === i)),
        }).then((reply) => reply.text()),
      );
    void readJson(request)
      .then((rows) => Promise.all(forward(rows as object[])))
      .then(
        () => response.end(),
        () => response.destroy(),
      );
  });
  relay.keepAliveTimeout = WAIT_MS;

  async function startGateway(): Promise<void> {
    provider = await startMockGateway();
    const config = {
      model_list: Object.entries(MOCK_MODELS).map(([name, { usd }]) =>
        deployment(
          name,
          provider.url,
          {},
          { api_key: MOCK_KEY, input_cost_per_token: usd, output_cost_per_token: usd },
        ),
      ),
      general_settings: { master_key: MOCK_KEY },
      litellm_settings: { callbacks: ['secagg'] },
      callback_settings: { secagg: { callback_type: 'generic_api', endpoint: await listen(relay), headers: {} } },
    };
    const environment = { DEFAULT_FLUSH_INTERVAL_SECONDS: '1' };
    litellm = await startLitellm({ folder: join(root, 'litellm'), config, modules: [], environment });
  }

  async function startFleet(): Promise<void> {
    const url = `http://127.0.0.1:${await freePort()}`;
    const fleet = await run(`fleet init f --cluster eu --coordinator ${url} --watch usual,better --judge judge`);
    coordinator = { url, cluster: String(fleet.cluster) };
    const config = JSON.parse(readFileSync(String(fleet.coordinator), 'utf8')) as {
      clusters: { trigger?: object; fields: { latencySamples: boolean } }[];
    };
    delete config.clusters[0].trigger;
    // The last release cannot read this field (docs/reference/upgrading.md).
    config.clusters[0].fields.latencySamples = false;
    writeFileSync(String(fleet.coordinator), JSON.stringify(config));
    await services.start('coordinator', String(fleet.coordinator));
    const optIn = ` --watch usual,better --gateway ${litellm.url} --judge judge --traffic all --daily-requests 500 --daily-comparisons 500`;
    const files: string[] = [];
    for (let i = 0; i <= NODES; i++) {
      const { invitations } = await run(`routers invite router-${i}`);
      const invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1);
      const command = `join ${url} ${invitation} --dir ${root}/${i}`;
      await (i === 0 ? runReleased(command) : run(command + optIn));
      files.push(`${root}/${i}/router-node.json`);
    }
    await run('routers approve --all');
    const environment = { ...NODE_SETTINGS, SECAGG_CONFIG: files[0] };
    const process = new ServiceProcess({ name: 'router-node', script: findReleased('router-node'), environment });
    released = { process, client: new RouterNodeClient({ url: await process.url }) };
    for (const file of files.slice(1)) {
      const token = readFileSync(join(file, '../token.key'), 'utf8').trim();
      const node = { url: await services.start('router-node', file, NODE_SETTINGS), token };
      nodes.push({ ...node, client: new RouterNodeClient(node) });
    }
    for (const { client } of [released, ...nodes])
      await eventually('a ready node', async () => !(await client.status()).not_ready?.length, WAIT_MS);
  }

  async function sendRequests(count: number): Promise<void> {
    const indices = Array.from({ length: Math.min(BATCH, count) }, () => questions++);
    await forEachConcurrently(indices, 8, async (index) => {
      const body = { model: 'usual', messages: [{ role: 'user', content: createQuestion(index) }] };
      await callLitellm(litellm, '/v1/chat/completions', body, {
        authorization: `Bearer ${MOCK_KEY}`,
        connection: 'close',
      });
    });
    for (const { client } of nodes) {
      const isDone = async () => {
        const shared = (await client.status()).shared_comparisons;
        return shared?.drawn === questions / NODES && shared.pending === 0;
      };
      await eventually('the verdicts', isDone, WAIT_MS);
    }
    if (count > BATCH) await sendRequests(count - BATCH);
  }

  /** A round aborts if a busy machine delays a node. Its rows then enter the next attempt. */
  async function publishRound(attempts = 10): Promise<void> {
    if (attempts === 0) throw new Error('every attempt at a round was aborted');
    let out = '';
    const start = `round start --min-participants ${NODES + 1} --max-participants ${NODES + 1}`.split(' ');
    await eventually('a round to start', async () => ({ out } = await secagg(...start)).status === 0, WAIT_MS);
    const { round } = JSON.parse(out) as { round: number };
    if ((await secagg('round', 'result', '--round', String(round), '--wait-s', '300')).status !== 0)
      return publishRound(attempts - 1);
    for (const { client } of nodes)
      await eventually('the result', async () => (await client.regressions()).latest?.round === round, WAIT_MS);
    for (const { client } of [released, nodes[0]])
      await eventually(
        'the priors',
        async () => (await client.priors({ kind: 'published' }))?.pack.rounds.at(0)?.round === round,
        WAIT_MS,
      );
  }

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'secagg-watch-litellm-'));
    Object.assign(process.env, { SECAGG_FLEET_DIR: join(root, 'fleet'), SECAGG_GATEWAY_KEY: MOCK_KEY });
    findReleased = extractRelease('5fcc3919');
    await startGateway();
    await startFleet();
    const answers: Record<string, string> = { usual: 'RIGHT', better: 'RIGHT' };
    provider.override = ({ body }) => answers[body.model];
    // Nodes start to draw after their first round.
    await publishRound();
    for (let day = 0; day < 5; day++) {
      await sendRequests(COMPARISONS.healthy);
      await publishRound();
    }
    answers.usual = 'WRONG';
    await sendRequests(COMPARISONS.degraded);
    await released.client.postObservations(
      Array.from({ length: 1000 }, () => ({ model: 'usual', task: 'general', success: true, latency_s: 1 })),
    );
    await publishRound();
  });
  afterAll(async () => {
    delete process.env.SECAGG_FLEET_DIR;
    delete process.env.SECAGG_GATEWAY_KEY;
    await Promise.all([litellm?.process.kill(), released?.process.kill(), released?.client.close()]);
    await Promise.all([...nodes.map(({ client }) => client.close()), services.close()]);
    relay.close().closeAllConnections();
    provider.close();
    rmSync(root, { recursive: true, force: true });
  });

  it('every upgraded node names the model', async () => {
    for (const { client } of nodes)
      expect((await client.regressions()).regressions).toContainEqual(
        expect.objectContaining({ model: 'usual', measure: 'comparison', relative_to: 'better' }),
      );
  });

  it('the round has used epsilon 0.5', async () => {
    expect((await nodes[0].client.signal())?.privacy.epsilon).toBeCloseTo(0.5);
  });

  it('no signal, prior or name presents the pair as a model', async () => {
    const [{ client }] = nodes;
    const get = async (path: string): Promise<unknown> =>
      (await fetch(`${coordinator.url}/v1/clusters/${coordinator.cluster}/${path}`)).json();
    const views = [client.signal(), client.priors(), client.priors({ kind: 'published' }), client.names()];
    for (const view of await Promise.all([...views, get('signal'), run('round result')])) {
      expect(JSON.stringify(view)).toContain('usual');
      expect(JSON.stringify(view)).not.toMatch(/secagg\.(watch|judge)/);
    }
  });

  it('no metric presents the pair as a model', async () => {
    const [{ url, token }] = nodes;
    const metrics = await (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${token}` } })).text();
    expect(metrics).toContain('model="usual"');
    expect(metrics).not.toContain('model="[');
  });

  it('the last release verifies the transcript', async () => {
    expect((await runReleased('round result')).stdout).toContain('secagg.watch');
  });

  it('the packs of both releases verify', async () => {
    const file = join(root, 'pack.json');
    for (const source of [[await released.process.url], [nodes[0].url, '--token-file', join(root, '1/token.key')]]) {
      writeFileSync(file, (await secagg('priors', 'export', ...source)).out);
      expect(await secagg('priors', 'verify', file, '--coordinator', coordinator.url)).toMatchObject({
        status: 0,
        err: '',
      });
    }
  });
});
