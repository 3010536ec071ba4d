/**
 * Six gateways learn from the trial's requests, and then one of them sends false scores. The fleet has one owner, so no
 * minimum per pair applies, and a high epsilon, so that a short test has enough requests. The test acts as the
 * gateways, and starts the rounds instead of waiting. The tests must run in order.
 */
import { type RouterNodeClient } from '@secagg/client';
import { type ServiceHandle } from '@secagg/host/service-types';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

jest.setTimeout(900_000);

/** The gaps are more than six standard errors of a round's estimates, so the test does not depend on luck. */
const TRUE_SCORES: Record<string, number> = { small: 0.3, medium: 0.9, large: 0.3 };
const FALSE_SCORES: Record<string, number> = { small: 0, medium: 0, large: 1 };
const REQUEST = { task: 'writing', candidates: Object.keys(TRUE_SCORES), default_model: 'small' };
const ROUTERS = [0, 1, 2, 3, 4, 5].map((i) => `router-${i}`);
const TERMS = '--owners one --dev --measures success,quality --epsilon 2';
const BATCH = 50;
const CALL = { timeoutMs: 120_000 };

const fleet = new Fleet(ROUTERS, 'trial');
const nodes: RouterNodeClient[] = [];

/**
 * Ranks and reports requests, with a score whenever the node asks for one. It ranks with the embedded node's method,
 * because HTTP costs more than a ranking.
 */
async function sendTraffic(id: string, count: number, scores: Record<string, number>): Promise<void> {
  const { client, handle } = fleet.node(id);
  const node = handle as ServiceHandle & Pick<RouterNodeClient, 'rank'>;
  for (let sent = 0; sent < count; sent += BATCH) {
    const rankings = await Promise.all(Array.from({ length: BATCH }, () => node.rank({ ...REQUEST, can_score: true })));
    const rows = rankings.map(({ best: model, ranking_id, score_requested: isScored }) => ({
      ...{ model, task: REQUEST.task, success: true, latency_s: 1, ranking_id },
      ...(isScored && { quality: scores[model] }),
    }));
    await client.postObservations(rows, CALL);
  }
}

/** Runs a round and waits until every node ranks with its result. */
async function publishRound(): Promise<void> {
  const round = await fleet.runRound(ROUTERS, `--min-participants ${ROUTERS.length}`);
  for (const node of nodes)
    await eventually('the new priors', async () => (await node.priors())?.pack.rounds.at(0)?.round === round);
}

const listChoices = (some: readonly RouterNodeClient[]): Promise<string[]> =>
  Promise.all(some.map(async (node) => (await node.rank(REQUEST, CALL)).best));

async function findPublishedLeader(node: RouterNodeClient): Promise<string | undefined> {
  const priors = (await node.priors({ kind: 'published' }))?.pack.priors ?? [];
  const ofTask = priors.filter(({ task }) => task === REQUEST.task);
  return ofTask.sort((a, b) => (b.quality?.mean ?? 0) - (a.quality?.mean ?? 0)).at(0)?.model;
}

beforeAll(async () => {
  await fleet.initialise({
    policy: `--cluster eu ${TERMS} --tasks ${REQUEST.task} --models ${REQUEST.candidates.join()}`,
  });
  await fleet.startCoordinator();
  await fleet.enrol();
  // The first gateway has no scores of its own, so it can learn only from the others.
  await fleet.startNode(ROUTERS[0], { SECAGG_FLEET_ADVICE: 'follow' });
  await fleet.startNodes();
  nodes.push(...ROUTERS.map((id) => fleet.node(id).client));
  for (const node of nodes) await eventually('a ready node', async () => !(await node.status()).not_ready?.length);
});

afterAll(() => fleet.close());

describe('after a round in an honest fleet', () => {
  beforeAll(async () => {
    await Promise.all(ROUTERS.slice(1).map((id) => sendTraffic(id, 2400, TRUE_SCORES)));
    expect(await listChoices(nodes.slice(0, 1))).toEqual(['small']);
    await publishRound();
  });

  it('has taken only about 2.5% of the 12,000 requests', async () => {
    const statuses = await Promise.all(nodes.map((node) => node.status()));
    const taken = statuses.reduce((sum, { participations }) => sum + participations[0].observations, 0);
    expect(Math.abs(taken - 300)).toBeLessThan(100);
  });

  it('publishes the best model', async () => {
    expect(await findPublishedLeader(nodes[0])).toBe('medium');
  });

  it('routes all six gateways to the best model', async () => {
    expect(await listChoices(nodes)).toEqual(ROUTERS.map(() => 'medium'));
  });

  it("adds the other gateways' scores to each gateway's own", async () => {
    for (const node of nodes.slice(1)) {
      const prior = (await node.priors({ model: 'medium', task: REQUEST.task }))?.pack.priors.at(0);
      expect((prior?.pooled ?? prior)?.scores).toBeGreaterThan(Number(prior?.own?.scores));
    }
  });
});

describe('after the first gateway has sent false scores', () => {
  beforeAll(async () => {
    await Promise.all(
      ROUTERS.map((id, i) => sendTraffic(id, i === 0 ? 20_000 : 200, i === 0 ? FALSE_SCORES : TRUE_SCORES)),
    );
    await publishRound();
  });

  it('publishes a wrong model', async () => {
    expect(await findPublishedLeader(nodes[1])).toBe('large');
  });

  it('still routes the other gateways to the best model', async () => {
    expect(await listChoices(nodes.slice(1))).toEqual(ROUTERS.slice(1).map(() => 'medium'));
  });
});
