/** Tests how rounds and local requests become priors, change events, choices, history and reported problems. */
import { LocalPriors } from '@secagg/client';
import { toLitellm } from '@secagg/priors';
import { eventually } from '@secagg/test-support/wait';
import { request } from 'undici';
import { CoordinatorDouble } from '../../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../../support/fleet';
import { type Launch, TestNode } from '../../support/test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[];

/** @param launch how to run the first node. Spawn it if the test kills it. */
async function begin(options: Partial<NodeFleetOptions> = {}, launch: Launch = 'start'): Promise<void> {
  fleet = new NodeFleet({ preset: 'recommended-exact', routers: 2, committee: { size: 1, threshold: 1 }, ...options });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  nodes = [
    await TestNode[launch](fleet.environment('router-0', coordinator.port)),
    await TestNode.start(fleet.environment('router-1', coordinator.port)),
  ];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
}

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

/** Allows 4% error, because local requests are dated at the midpoint of a six-hour bucket and can lose 3% of weight. */
function expectNearly(value: number | undefined, wanted: number): void {
  expect(Math.abs((value ?? NaN) - wanted)).toBeLessThanOrEqual(0.04 * wanted);
}

const rows = (count: number, successes: number, model = 'm1') =>
  Array.from({ length: count }, (_, i) => ({ model, task: 't1', success: i < successes, latency_s: 2 }));

async function runRound(): Promise<number> {
  const key = await coordinator.publishRound(nodes);
  for (const node of nodes)
    await eventually('the node has settled', async () =>
      (await node.client.status()).participations.some(
        ({ round, state }) => key.endsWith(`/${round}`) && state === 'included',
      ),
    );
  return Number(key.split('/').at(-1));
}

/** Waits for the first priors if the node has only just started. */
const getPack = async (kind: 'private' | 'published' = 'private', node = nodes[0]) =>
  (await node.client.priors({ kind, waitMs: 50_000 }))?.pack;

/** Waits for the priors, which are updated within seconds. */
const untilRounds = (count: number, node = nodes[0]) =>
  eventually('the priors to be updated', async () => (await getPack('private', node))?.rounds.length === count);

it('counts rounds and local requests once, and retains priors across restarts', async () => {
  await begin({}, 'spawn');
  const [node, other] = nodes;
  expect((await getPack())?.problems.map(({ code }) => code)).toEqual(['no_round', 'no_own_requests']);

  await node.client.postObservations(rows(40, 30));
  await other.client.postObservations(rows(60, 50));
  await eventually(
    'own requests count before any round',
    async () =>
      !!(await getPack())?.priors.some(
        ({ model, own_requests, state }) => model === 'm1' && own_requests > 38 && state === 'usable',
      ),
  );
  expect((await getPack('published'))?.priors).toEqual([]);

  const first = await node.client.priors();
  const waiting = node.client.priors({ etag: first?.etag ?? '', waitMs: 50_000 }, { timeoutMs: 60_000 });
  await runRound();
  expect(await waiting).toBeDefined();
  await untilRounds(1);
  for (const kind of ['private', 'published'] as const) {
    const pack = await getPack(kind);
    const prior = pack?.priors.find(({ model, task }) => model === 'm1' && task === 't1');
    // The Beta(1, 1) prior is updated with 100 requests from both nodes, of which 80 succeeded. Evidence that is a few
    // minutes old has slightly less weight.
    expectNearly(prior?.success.alpha, 81);
    expectNearly(prior?.success.beta, 21);
    expectNearly(prior?.latency_s?.mean, 2);
    expectNearly(prior?.own_requests, kind === 'private' ? 40 : 0);
    expect(pack).toMatchObject({ kind, cluster: fleet.cluster, problems: [] });
  }

  // Check conditional requests, filtering and history.
  const now = await node.client.priors();
  expect(await node.client.priors({ etag: now?.etag ?? '' })).toBeUndefined();
  expect((await node.client.priors({ model: 'm1' }))?.pack.priors.every(({ model }) => model === 'm1')).toBe(true);
  expect(await node.client.history({ model: 'm1', task: 't1' })).toMatchObject({
    rounds: [{ round: 1, state: 'published', requests: { value: 100 }, means: { success: { value: 0.8 } } }],
  });

  // Run an empty round, with reports for a model that is not in the catalogue.
  await node.client.postObservations(rows(20, 0, 'nobody-knows'));
  await runRound();
  await untilRounds(2);
  await eventually(
    'the reported problems',
    async () =>
      ((await getPack())?.problems ?? []).map(({ code }) => code).join() === 'latest_round_empty,own_names_unlisted',
  );
  const after = (await getPack())?.priors.find(({ model, task }) => model === 'm1' && task === 't1');
  expect(after).toMatchObject({ state: 'usable', listed: true });
  expectNearly(after?.success.alpha, 81);

  await node.stop('SIGKILL');
  nodes[0] = await TestNode.start(fleet.environment('router-0', coordinator.port));
  await untilRounds(2);
  const back = (await getPack())?.priors.find(({ model, task }) => model === 'm1' && task === 't1');
  expectNearly(back?.success.alpha, 81);
});

it("gives an idle node the fleet's evidence across catalogue changes", async () => {
  // With periods, the nodes would skip the first round after the change.
  await begin({ preset: 'basic' });
  const [idle, busy] = nodes;
  const getProblems = async (node: TestNode) => (await getPack('private', node))?.problems.map(({ code }) => code);
  const getPrior = async (model: string, kind: 'private' | 'published') =>
    (await getPack(kind, idle))?.priors.find((prior) => prior.model === model && prior.task === 't1');
  await busy.client.postObservations(rows(60, 50));
  await runRound();
  await untilRounds(1, idle);
  await busy.client.postObservations(rows(60, 20, 'm3'));
  fleet.switchPolicy({ pairs: { models: ['m2', 'm3'] } });
  await coordinator.adoptDocuments(nodes);
  await runRound();
  await untilRounds(2, idle);
  for (const kind of ['private', 'published'] as const) {
    const [gone, come] = [await getPrior('m1', kind), await getPrior('m3', kind)];
    expect(gone).toMatchObject({ state: 'usable', listed: false, own_requests: 0 });
    expectNearly(gone?.success.alpha, 51);
    expect(come).toMatchObject({ state: 'usable', listed: true, own_requests: 0 });
    expectNearly(come?.success.alpha, 21);
  }
  expect(await getProblems(idle)).toEqual(['no_own_requests']);
  expect((await idle.client.rank({ task: 't1', candidates: ['m3', 'm1'] })).best).toBe('m1');
  expect((await idle.client.history({ model: 'm1', task: 't1' })).rounds.map(({ state }) => state)).toEqual([
    'not_in_catalogue',
    'published',
  ]);
  // A node that still uses the removed model reports a problem.
  await eventually('the reported problems', async () => (await getProblems(busy))?.join() === 'own_names_unlisted');
});

it("detects a request's task and ranks the models for it", async () => {
  await begin({ pairs: { models: ['m1', 'm2'], tasks: ['writing'] } });
  const [node, other] = nodes;
  const at = (task: string, model: string, successes: number) =>
    rows(60, successes, model).map((row) => ({ ...row, task }));
  await other.client.postObservations([...at('writing', 'm1', 55), ...at('writing', 'm2', 5)]);
  await other.client.postObservations([...at('general', 'm1', 5), ...at('general', 'm2', 55)]);
  await runRound();
  await untilRounds(1);
  const candidates = ['m2', 'm1'];
  const poem = 'Write a short poem about the sea in autumn.';
  const found = { task: 'writing', task_origin: 'found', best: 'm1' };
  expect(await node.client.rank({ candidates, prompt: poem })).toMatchObject(found);
  expect(await node.client.rank({ candidates, messages: [{ role: 'user', content: poem }] })).toMatchObject(found);
  const conversation = ['hi', poem, 'ok go on'].map((content) => ({ role: 'user', content }));
  expect(await node.client.rank({ candidates, messages: conversation })).toMatchObject(found);
  expect(await node.client.rank({ candidates, messages: [] })).toMatchObject({
    task: 'general',
    task_origin: 'default',
    best: 'm2',
  });
  await expect(node.client.rank({ candidates })).rejects.toMatchObject({ code: 'invalid', details: { path: 'task' } });
});

it('ranks models remotely and locally, and streams changes', async () => {
  await begin({ pairs: { models: ['m1', 'm2'] } });
  const [node] = nodes;
  await node.client.postObservations([...rows(60, 54), ...rows(60, 12, 'm2')]);
  await eventually('own requests count', async () => ((await getPack())?.priors.length ?? 0) >= 2);
  const ask = { task: 't1', candidates: ['m2', 'm1', 'unheard-of'] };
  const answer = await node.client.rank({ ...ask, taken: 'm2' });
  expect(answer).toMatchObject({ best: 'm1', agrees: false });
  expect(answer.ranking.map(({ model }) => model)).toEqual(['m1', 'unheard-of', 'm2']);
  // The node cannot rule out that an untried model is just as good.
  expect((await node.client.rank({ ...ask, exploration: 'upper_bound', deviations: 3 })).best).toBe('unheard-of');
  await expect(node.client.rank({ ...ask, candidates: [] })).rejects.toMatchObject({
    code: 'invalid',
    details: { path: 'candidates' },
  });

  const local = new LocalPriors(node.client);
  expect(await local.refresh()).toBe(true);
  expect(await local.refresh()).toBe(false);
  expect(await node.client.rank(ask)).toMatchObject({ ...local.rank(ask), task: 't1', task_origin: 'given' });
  const tally = { m1: 0, m2: 0, 'unheard-of': 0 };
  for (let i = 0; i < 500; i++) tally[local.rank({ ...ask, exploration: 'thompson' }).best as keyof typeof tally] += 1;
  expect(tally.m1).toBeGreaterThan(300);
  expect(tally['unheard-of']).toBeGreaterThan(5);

  const { file } = toLitellm({ priors: local.pack?.priors ?? [] }, { t1: 'general' });
  expect(file.adaptive_router_config.evaluation_priors.map(({ model }) => model)).toEqual(['m1', 'm2']);

  const stream = await request(`http://127.0.0.1:${node.port}/v1/priors/events`);
  expect(stream.headers['content-type']).toBe('text/event-stream');
  const events = stream.body[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  expect(String((await events.next()).value)).toMatch(/^event: priors\nid: "private-\S+"\ndata: \{.*\}\n\n$/);
  await node.client.postObservations(rows(1, 1));
  // After a slow recomputation, the node waits so long that keep-alive comments can precede the event.
  await eventually('the next event', async () => /^event: priors\n/m.test(String((await events.next()).value)));
  stream.body.on('error', () => undefined).destroy();
  expect((await node.client.status()).id).toBe('router-0');
});
