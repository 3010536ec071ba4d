/**
 * Five nodes compare two models, with the default noise, until one model degrades. The first node's gateway is a real
 * LiteLLM. The others use the mock gateway and have more traffic, because LiteLLM needs 30 ms of CPU time for a call. A
 * sixth member, which is on the committee, compares nothing and reports ordinary requests.
 *
 * Unlike a default fleet, the nodes draw every request, and the test starts the rounds.
 *
 * The noise is at most 21.5 on a round's count of comparisons and 8.1 on its sum, which falls by 150. The rule missed
 * this fall in 1 of 500,000 simulated runs. It tests nothing before the last round, so no earlier alarm can interfere.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { type RouterNodeClient } from '@secagg/client';
import { callLitellm, deployment, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { sum } from '@secagg/sandbox/statistics';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import {
  createPayload,
  createQuestion,
  MOCK_KEY,
  MOCK_MODELS,
  type MockGateway,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { readLogRecipe } from '@secagg/testbed/sources/litellm-recipes';
import { Fleet } from '../support/fleet';
import { json, secagg } from '../../apps/cli/test/support/secagg';

const NODES = 5;
/** The requests of each node in one round. */
const REQUESTS = { healthy: [8, 38, 38, 38, 38], degraded: [20, 70, 70, 70, 70] };
const WAIT_MS = 300_000;

jest.setTimeout(1_200_000);

(litellmProgram ? describe : describe.skip)('after a watched model has degraded', () => {
  let fleet: Fleet;
  const nodes: { url: string; token: string; client: RouterNodeClient }[] = [];
  let root: string;
  let provider: MockGateway;
  let litellm: Litellm;
  let ordinary: { url: string; client: RouterNodeClient };
  let questions = 0;
  const requestCounts = Array<number>(NODES).fill(0);

  const run = (line: string) => json(...line.split(' '));

  const postLog = ({ url, token }: (typeof nodes)[number], body: string): Promise<string> =>
    fetch(`${url}/v1/ingest/litellm`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json', connection: 'close' },
      body,
    }).then((reply) => reply.text());

  /** Forwards LiteLLM's log to its node, which starts later. */
  const relay = createServer((request, response) => {
    void readText(request)
      .then((body) => postLog(nodes[0], body))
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
      ...readLogRecipe(await listen(relay)),
    };
    litellm = await startLitellm({ folder: join(root, 'litellm'), config, modules: [] });
  }

  async function startFleet(): Promise<void> {
    await fleet.initialise({
      policy: '--cluster eu --owners one --dev --readers anyone --watch usual,better --judge judge',
    });
    await fleet.startCoordinator();
    const optIn = '--watch usual,better --judge judge --traffic all --daily-requests 500 --daily-comparisons 500';
    const [first, ...others] = fleet.ids;
    await fleet.enrol([first]);
    await fleet.enrol(others.slice(0, 1), `${optIn} --gateway ${litellm.url}`);
    await fleet.enrol(others.slice(1), `${optIn} --gateway ${provider.url}`);
    await fleet.startNodes();
    ordinary = fleet.node(first);
    for (const id of others) {
      const { url, client } = fleet.node(id);
      nodes.push({ url, client, token: readFileSync(fleet.at(id, 'token.key'), 'utf8').trim() });
    }
    for (const { client } of [ordinary, ...nodes])
      await eventually('a ready node', async () => !(await client.status()).not_ready?.length, WAIT_MS);
  }

  function askLitellm(index: number): Promise<unknown> {
    const body = { model: 'usual', messages: [{ role: 'user', content: createQuestion(index) }] };
    const headers = { authorization: `Bearer ${MOCK_KEY}`, connection: 'close' };
    return callLitellm(litellm, '/v1/chat/completions', body, headers);
  }

  async function sendRequests(counts: readonly number[]): Promise<void> {
    for (const [i, node] of nodes.entries()) {
      const indices = Array.from({ length: counts[i] }, () => questions++);
      if (i === 0) await Promise.all(indices.map(askLitellm));
      else await postLog(node, JSON.stringify(indices.map((index) => createPayload(index))));
      requestCounts[i] += counts[i];
    }
    for (const [i, { client }] of nodes.entries()) {
      const isDone = async () => {
        const shared = (await client.status()).shared_comparisons;
        return shared?.drawn === requestCounts[i] && shared.pending === 0;
      };
      await eventually('the verdicts', isDone, WAIT_MS);
    }
  }

  async function publishRound(): Promise<void> {
    const round = await fleet.runRound(fleet.ids, `--min-participants ${NODES + 1}`);
    for (const { client } of nodes)
      await eventually('the result', async () => (await client.regressions()).latest?.round === round, WAIT_MS);
    for (const { client } of [ordinary, nodes[0]])
      await eventually(
        'the priors',
        async () => (await client.priors({ kind: 'published' }))?.pack.rounds.at(0)?.round === round,
        WAIT_MS,
      );
  }

  beforeAll(async () => {
    fleet = new Fleet(Array.from({ length: NODES + 1 }, (_, i) => `router-${i}`));
    ({ root } = fleet);
    Object.assign(process.env, { SECAGG_FLEET_DIR: join(root, 'fleet'), SECAGG_GATEWAY_KEY: MOCK_KEY });
    await startGateway();
    await startFleet();
    const answers: Record<string, string> = { usual: 'RIGHT', better: 'RIGHT' };
    provider.override = ({ body }) => answers[body.model];
    // Nodes start to draw after their first round.
    await publishRound();
    for (let day = 0; day < 5; day++) {
      await sendRequests(REQUESTS.healthy);
      await publishRound();
    }
    answers.usual = 'WRONG';
    await sendRequests(REQUESTS.degraded);
    await ordinary.client.postObservations(
      Array.from({ length: 1000 }, () => ({ model: 'usual', task: 'general', success: true, latency_s: 1 })),
    );
    await publishRound();
  });
  afterAll(async () => {
    delete process.env.SECAGG_FLEET_DIR;
    delete process.env.SECAGG_GATEWAY_KEY;
    await litellm?.process.kill();
    relay.close().closeAllConnections();
    provider.close();
    await fleet.close();
  });

  it('every comparing node names the model', async () => {
    for (const { client } of nodes)
      expect((await client.regressions()).regressions).toContainEqual(
        expect.objectContaining({ model: 'usual', measure: 'comparison', relative_to: 'better' }),
      );
  });

  it('every node has contributed one comparison per request', async () => {
    for (const [i, { client }] of nodes.entries()) {
      const count = requestCounts[i];
      // A node counts the last round's comparisons when it releases their rows, which can be after the result.
      await eventually('the release', async () => (await client.status()).observations.taken === 0, WAIT_MS);
      const { shared_comparisons: shared } = await client.status();
      expect(shared).toMatchObject({ drawn: count, completed: count, contributed: count });
    }
  });

  it('the judge has received both answers whenever they differed', () => {
    const prompts = provider.calls.filter(({ body }) => body.model === 'judge').map(({ body }) => JSON.stringify(body));
    const judged = prompts.filter((prompt) => prompt.includes('RIGHT') && prompt.includes('WRONG'));
    expect(new Set(judged.map((prompt) => /question \d+/.exec(prompt)?.[0])).size).toBe(sum(REQUESTS.degraded));
  });

  it('the round has used epsilon 0.5', async () => {
    expect((await nodes[0].client.signal())?.privacy.epsilon).toBeCloseTo(0.5);
  });

  it('no signal, prior or name presents the pair as a model', async () => {
    const [{ client }] = nodes;
    const get = async (path: string): Promise<unknown> =>
      (await fetch(`${fleet.url}/v1/clusters/${fleet.cluster}/${path}`)).json();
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

  it("a comparing node's pack verifies", async () => {
    const file = join(root, 'pack.json');
    writeFileSync(file, (await secagg('priors', 'export', ...fleet.selectNode('router-1'))).out);
    expect(await secagg('priors', 'verify', file, '--coordinator', fleet.url)).toMatchObject({ status: 0, err: '' });
  });
});
