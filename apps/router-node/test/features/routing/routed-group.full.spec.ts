/** One of four members routes a group whose calls count under the name of the model behind it. */
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../../support/coordinator-double';
import { NodeFleet } from '../../support/fleet';
import { createPayload, createSpan, wrapSpans } from '../../support/named-calls';
import { TestNode } from '../../support/test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

const MODEL = 'claude-sonnet-4-5';

const OUTCOMES = Array.from({ length: 200 }, (_, i) => i % 4 > 0);
let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
const nodes: TestNode[] = [];

const createPayloads = (model: string, change: object = {}): object[] =>
  OUTCOMES.map((success) =>
    createPayload('smart', model, Date.now(), { status: success ? 'success' : 'failure', ...change }),
  );

async function post({ url }: TestNode, path: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  expect([response.ok, await response.text()]).toEqual([true, expect.any(String)]);
}

beforeAll(async () => {
  fleet = new NodeFleet({
    routers: 4,
    committee: { size: 1, threshold: 1 },
    preset: 'recommended-exact',
    pairs: { models: [MODEL], tasks: [] },
    // A report must arrive within one period of its end.
    periodMs: 600_000,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  for (const index of [0, 1, 2, 3])
    nodes.push(await TestNode.start(fleet.environment(`router-${index}`, coordinator.port)));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  for (const { client } of nodes) await eventually('the policy', async () => (await client.names()).catalogue !== null);

  const hook = { secagg: {}, deployment_model: `bedrock/us.anthropic.${MODEL}-20250929-v1:0` };
  await post(nodes[0], 'ingest/litellm', createPayloads('smart', hook));
  await post(nodes[0], 'ingest/litellm', createPayloads('smart', { ...hook, secagg: { ranking_id: 'private' } }));
  await post(nodes[1], 'ingest/litellm', createPayloads(`vertex_ai/${MODEL}@20250929`));
  const request = { 'gen_ai.request.model': `${MODEL}-20250929` };
  await post(nodes[2], 'traces', wrapSpans(OUTCOMES.map((success) => createSpan(request, Date.now(), success))));
  await post(
    nodes[3],
    'observations',
    OUTCOMES.map((success) => ({ model: 'anthropic/claude-sonnet-4.5', success, latency_s: 2 })),
  );
  await coordinator.publishRound(nodes);
  for (const { client } of nodes)
    await eventually('the result', async () => (await client.status()).signal_round === 1);
}, 120_000);

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

it('reports no problem with any name', async () => {
  for (const { client } of nodes) {
    const { due = [] } = await client.status();
    expect(due.filter(({ reason }) => /name|catalogue|differs/.test(reason))).toEqual([]);
  }
});

it("teaches a routed group, and subtracts its contribution from the fleet's pair", async () => {
  const readPriors = async () => (await nodes[0].client.priors())?.pack.priors ?? [];
  await eventually('the priors', async () => (await readPriors()).length === 2);
  const [listed, group] = await readPriors();
  expect([listed.model, listed.own_requests, group.model]).toEqual([MODEL, 0, 'smart']);
  expect(listed.requests_per_round?.mean).toBeCloseTo(600, -2);
  expect(group.own_requests).toBeCloseTo(400, -2);
});
