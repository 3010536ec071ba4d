/** Tests participation beyond a plain round: the budget, a malicious coordinator, and newer fleet documents. */
import { type RewardObservation, transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { announceGroups } from '../../../../libs/protocol/test/stored-rounds/announce-groups';
import { convict } from '../../../../libs/protocol/test/support/conviction';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];

const row: RewardObservation = { model: 'm1', task: 't1', success: true, latency_s: 1 };

/**
 * Starts two nodes. The first is the only committee member, and the second is under test.
 * @param processId the node that needs its own process, because the test signals it
 */
async function begin(
  settings: Record<string, string> = {},
  options: Partial<NodeFleetOptions> = {},
  processId?: string,
): Promise<TestNode> {
  fleet = new NodeFleet({
    routers: 2,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
    ...options,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const limits = { SECAGG_BUDGET_RHO: '100', SECAGG_MAX_ROUND_RHO: '10' };
  const start = (id: string, overrides: Record<string, string>): Promise<TestNode> =>
    TestNode[id === processId ? 'spawn' : 'start'](fleet.environment(id, coordinator.port, overrides));
  nodes = [await start('router-0', limits), await start('router-1', settings)];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  return nodes[1];
}

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

const participation = async (node: TestNode) => (await node.client.status()).participations[0];
const ended = (key: string) => eventually('publication', () => coordinator.round(key).phase === 'published');
const noisy = {
  privacy: { unit: 'request' as const, rho: 0.05, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 1,
};
const plain = { minParticipantsPerGroup: 1 };

/** Publishes a round after the node has rejected it and the other node has contributed. */
async function publishWithout(node: TestNode, key: string): Promise<void> {
  const { round } = coordinator.round(key).verified.config;
  await eventually('the rejection', async () => (await node.client.status()).last_refusal?.round === round);
  await coordinator.finishRound(key, [nodes[0]]);
  await ended(key);
}

it('charges its ledger and skips unaffordable rounds, but verifies their results', async () => {
  const node = await begin({ SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '0.06' });
  await node.client.postObservations([row, row]);
  await coordinator.publishRound(nodes, noisy);
  await eventually('settlement', async () => (await participation(node))?.state === 'included');
  const { privacy } = await node.client.status();
  expect(privacy).toMatchObject({
    budget_rho: expect.closeTo(0.06, 9) as number,
    window_days: 30,
    requests_per_requester: null,
  });
  const published = await node.client.signal();
  expect(published?.privacy.ledger).toEqual(privacy);
  expect(published?.signal.privacy_budget_used).toBe(published?.privacy.epsilon);
  expect(published?.privacy.rho).toBe(privacy?.spent_rho);
  expect(privacy).toMatchObject({ protects: 'window', request_rho: privacy?.spent_rho });
  // Two nodes contributed but only one was assumed, so the charge is half of the worst case.
  expect(privacy?.spent_rho).toBeGreaterThan(0.02);
  expect(privacy?.spent_rho).toBeLessThan(0.026);
  expect(privacy?.open_rho).toBe(0);
  const metrics = await scrapeMetrics(node.url);
  expect(
    Number(/^secure_agg_privacy_budget_spent_epsilon\{cluster="[0-9a-f]+"\} (.*)$/m.exec(metrics)?.[1]),
  ).toBeCloseTo(privacy?.spent_epsilon as number, 9);

  await node.client.postObservations([row]);
  await publishWithout(node, coordinator.startRound(noisy));
  await eventually(
    'the result of the second round',
    async () => (await node.client.signal())?.signal.aggregation_round === 2,
  );
  const status = await node.client.status();
  expect(status.last_refusal).toMatchObject({ round: 2, code: 'budget_exhausted' });
  expect(status.observations).toEqual({ waiting: 1, taken: 0 });
  expect(status.participations).toHaveLength(1);
});

it('exceeds the window budget if policy and node protect single events', async () => {
  const node = await begin(
    { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '0.06', SECAGG_BUDGET_PROTECTS: 'event' },
    { cluster: { budget_protects: 'event' } },
  );
  for (let round = 1; round <= 3; round++) {
    await node.client.postObservations([row, row]);
    await coordinator.publishRound(nodes, noisy);
    await eventually('settlement', async () => (await participation(node))?.state === 'included');
    await eventually('this round', async () => (await participation(node))?.round === round);
  }
  const { privacy, observations } = await node.client.status();
  expect(observations).toEqual({ waiting: 0, taken: 0 });
  expect(privacy).toMatchObject({ protects: 'event', budget_rho: expect.closeTo(0.06, 9) as number, open_rho: 0 });
  expect(privacy?.protected).toContain('Any single request');
  expect((privacy?.spent_rho as number) / (privacy?.request_rho as number)).toBeCloseTo(3, 6);
  expect(privacy?.spent_rho).toBeGreaterThan(0.06);
  expect(privacy?.remaining_rho).toBe(privacy?.budget_rho);
  expect((await node.client.signal())?.privacy.ledger).toEqual(privacy);
  expect(await node.client.budgetHistory()).toMatchObject({ protects: 'event', protected: privacy?.protected });
  const metrics = await scrapeMetrics(node.url);
  expect(metrics).toMatch(/^secure_agg_privacy_protects\{cluster="[0-9a-f]+",protection="event"\} 1$/m);
});

it('rejects rounds without noise, and reports that limit until it joins', async () => {
  const node = await begin({ SECAGG_UNSAFE_NO_NOISE: 'false' }, { preset: 'recommended-exact' });
  const polls: URLSearchParams[] = [];
  coordinator.intercept = (incoming) => {
    const { pathname, searchParams } = new URL(incoming.url ?? '', 'http://coordinator');
    if (pathname.endsWith('/rounds/open') && searchParams.get('router') === 'router-1') polls.push(searchParams);
    return false;
  };
  const listDeclines = () => polls.map((poll) => poll.get('declines'));
  await publishWithout(node, coordinator.startRound(plain));
  expect(await node.client.status()).toMatchObject({ last_refusal: { code: 'policy' }, participations: [] });
  await eventually('its reason', () => listDeclines().at(-1) === 'limits.noise');
  coordinator.startRound(noisy);
  await eventually('the round', async () => (await participation(node))?.round === 2);
  await eventually('the next poll', () => polls.some((poll) => poll.get('after') === '2'));
  const joined = polls.filter((poll) => poll.get('after') === '2');
  expect(joined.length).toBeGreaterThan(0);
  expect(joined.map((poll) => poll.get('declines'))).toEqual(joined.map(() => null));
});

it('does not settle on an invalid transcript', async () => {
  const node = await begin();
  await node.client.postObservations([row]);
  let forged = 0;
  // No member can attest a transcript that fails verification.
  coordinator.attestationMs = 0;
  coordinator.intercept = (incoming, response) => {
    if (!incoming.url?.endsWith('/transcript')) return false;
    const transcript = coordinator.local.transcript(key);
    transcript.sums[0].words[0] ^= 1;
    forged += 1;
    response.writeHead(200).end(transcriptMessage.encode(transcript));
    return true;
  };
  const key = coordinator.startRound(plain);
  await coordinator.finishRound(key, nodes);
  await eventually('attempts', () => forged >= 4);
  expect(await participation(node)).toMatchObject({ state: 'sent', observations: 1 });
  expect(await node.client.signal()).toBeUndefined();
  coordinator.intercept = () => false;
  await eventually('settlement', async () => (await participation(node))?.state === 'included');
});

it('fetches the result of a round that closed before it started', async () => {
  const node = await begin({ SECAGG_POLL_WAIT_MS: '500' });
  await node.stop();
  let votes = 0;
  let isDeciding = false;
  coordinator.intercept = (incoming, response) => {
    // The committee cannot decide yet.
    if (!incoming.url?.endsWith('/votes') || isDeciding) return false;
    votes += 1;
    response.writeHead(503).end();
    return true;
  };
  const key = coordinator.startRound({ ...plain, maxParticipants: 1 });
  await coordinator.releaseSlots(key, [nodes[0]]);
  await eventually('a vote', () => votes > 0);
  const again = await TestNode.start(fleet.environment('router-1', coordinator.port, { SECAGG_POLL_WAIT_MS: '500' }));
  nodes.push(again);
  await eventually('contact', async () => (await again.client.status()).coordinator.reachable);
  expect(coordinator.round(key).phase).toBe('voting');
  isDeciding = true;
  await ended(key);
  await eventually('the result', async () => (await again.client.signal())?.signal.aggregation_round === 1);
  expect((await again.client.status()).participations).toEqual([]);
});

describe('when a node joins a round whose result it is already awaiting', () => {
  it.each([
    ['an honest', '/rounds/1'],
    ['a forged', '/rounds/1/outcome'],
  ])('counts the round as its own after %s status', async (kind, awaitedPath) => {
    await (await begin()).stop();
    const key = coordinator.startRound(plain);
    let isAwaiting = false;
    let announce: (() => void) | undefined;
    // Withhold the announcement, so that the node first learns of the round from its poll for the latest round.
    coordinator.intercept = (incoming, response) => {
      const { pathname, searchParams } = new URL(incoming.url ?? '', 'http://localhost');
      if (pathname.endsWith(awaitedPath)) isAwaiting = true;
      if (isAwaiting) return false;
      if (kind === 'a forged' && pathname.endsWith('/rounds/1')) {
        const { cluster, round } = coordinator.round(key).verified.config;
        response.end(roundStatusMessage.encode({ cluster, round, phase: 'published', contributions: 2 }));
        return true;
      }
      if (!pathname.endsWith('/open') || searchParams.get('router') !== 'router-1') return false;
      announce = () => coordinator.answerTo(incoming, response);
      return true;
    };
    const node = await TestNode.start(fleet.environment('router-1', coordinator.port));
    nodes[1] = node;
    await eventually('a poll for the result', () => isAwaiting);
    announce?.();
    await coordinator.finishRound(key, nodes);
    await coordinator.publishRound(nodes, plain);
    await eventually('the second result', async () => (await node.client.status()).signal_round === 2);

    await eventually('both settlements', async () =>
      (await node.client.status()).participations.every(({ state }) => state === 'included'),
    );
    expect(node.log.map(({ msg }) => msg)).not.toContain('verified a round in which this node did not take part');
  });
});

it('fetches the result of a round that it missed while disconnected', async () => {
  const node = await begin({ SECAGG_POLL_WAIT_MS: '500' });
  let isAway = true;
  coordinator.intercept = (incoming, response) => {
    const url = new URL(incoming.url ?? '', 'http://localhost');
    if (!isAway || url.searchParams.get('router') !== 'router-1') return false;
    response.destroy();
    return true;
  };
  await eventually(
    'the loss of contact',
    async () => (await node.client.status()).coordinator.last_problem?.startsWith('unavailable') === true,
  );
  await coordinator.publishRound([nodes[0]], plain);
  isAway = false;
  await eventually('the result', async () => (await node.client.signal())?.signal.aggregation_round === 1);
  expect((await node.client.status()).participations).toEqual([]);
});

it('settles a round after a long outage of the transcript endpoint', async () => {
  const node = await begin({ SECAGG_RETRY_MAX_MS: '20' });
  await node.client.postObservations([row]);
  let failed = 0;
  coordinator.attestationMs = 0;
  coordinator.intercept = (incoming, response) => {
    // Fail more often than both nodes together would retry an invalid transcript.
    if (!incoming.url?.endsWith('/transcript') || failed === 140) return false;
    failed += 1;
    response.writeHead(503).end();
    return true;
  };
  await coordinator.publishRound(nodes, plain);
  await eventually('settlement', async () => (await participation(node))?.state === 'included', 50_000);
  expect(failed).toBe(140);
});

it('fetches newer fleet documents that an announcement names', async () => {
  const node = await begin();
  const documents = fleet.sign();
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
  // The committee's epoch was created under the older documents and remains valid.
  const key = coordinator.startRound(plain);
  expect(roundConfigMessage.decode(coordinator.round(key).verified.announcement.body).policy_version).toBe(2);
  await coordinator.finishRound(key, nodes);
  await eventually('settlement', async () => (await participation(node))?.state === 'included');
});

it('does not warn about a round from before its admission', async () => {
  await begin();
  await coordinator.publishRound(nodes, plain);
  fleet.writeStoreKey(fleet.enrol('newcomer', ['router']).id);
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents: fleet.sign() }], reply: undefined });
  const node = await TestNode.start(fleet.environment('newcomer', coordinator.port));
  nodes.push(node);
  const listLines = () => node.log.filter(({ round, level }) => round === 1 && Number(level) >= 30);
  await eventually('a line about the round', () => listLines().length > 0);
  expect(listLines()).toMatchObject([{ level: 30, msg: 'skipping rounds from before this node was admitted' }]);
});

it('stops taking part and logs the reason when it is revoked', async () => {
  const node = await begin({ SECAGG_POLL_WAIT_MS: '500' });
  // Wait until the node has started with the old roster.
  let polls = 0;
  coordinator.intercept = ({ url = '' }) => {
    if (url.includes('/rounds/open') && url.includes('router=router-1')) polls += 1;
    return false;
  };
  await eventually('a second poll', () => polls > 1);
  // Serials are issued in order: the coordinator's is 1, the routers' follow.
  const documents = fleet.sign([3]);
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
  const key = coordinator.startRound(plain);
  await publishWithout(node, key);
  expect(coordinator.round(key).accepted.size).toBe(1);
  await eventually('the rejection', async () => (await node.client.status()).last_refusal?.code === 'revoked');
  await eventually('the reason in the log', () => node.log.some((line) => line.msg === 'not taking part in rounds'));
});

it('exits cleanly on SIGTERM in the middle of a round', async () => {
  const node = await begin({}, {}, 'router-1');
  coordinator.startRound(plain);
  await eventually('joining', async () => (await participation(node))?.state === 'prepared');
  await node.stop('SIGTERM');
  expect(node.exit).toEqual({ code: 0, signal: null });
});

it('completes a round in progress despite new documents and a restart', async () => {
  const node = await begin({}, {}, 'router-0');
  await node.client.postObservations([row]);
  const key = coordinator.startRound({ ...plain, maxParticipants: 3 });
  await coordinator.releaseSlots(key, nodes);
  await eventually('joining', () => coordinator.round(key).accepted.size === 2);
  const documents = fleet.sign();
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
  // The member fetches the newer documents for its seat in the new epoch.
  coordinator.startEpoch();
  await eventually('the new epoch', () => coordinator.local.state.epoch?.body.epoch === 2);
  await nodes[0].stop('SIGKILL');
  nodes[0] = await TestNode.start(fleet.environment('router-0', coordinator.port));
  await coordinator.closeRound(key, 2);
  await ended(key);
  await eventually('settlement', async () => (await participation(node))?.state === 'included');
});

it('declines a round with several groups, even if the policy allows them', async () => {
  const node = await begin({}, { preset: 'recommended-exact', cluster: { max_groups: 3, periods: undefined } });
  await node.client.postObservations([row]);
  const layout = { keys: ['m1:t1'], fields: defaultFields(), maxRequestsPerRouter: 1000 };
  const plan = { ...layout, ...noisy, maxParticipants: 3, sendDelayMs: 0, durationMs: 60_000, groups: 3 };
  announceGroups({ coordinator: coordinator.local, cluster: fleet.cluster }, plan, Date.now());
  await eventually('the rejection', async () => (await node.client.status()).last_refusal?.round === 1);
  expect(await node.client.status()).toMatchObject({
    last_refusal: { code: 'policy', problem: expect.stringContaining('expected one group') as string },
    observations: { waiting: 1, taken: 0 },
    participations: [],
  });
});

describe('a router in quarantine', () => {
  const refusedThere = (): number => coordinator.refused.filter(({ code }) => code === 'quarantined').length;
  const joined = async (node: TestNode): Promise<number[]> =>
    (await node.client.status()).participations.map(({ round }) => round);
  const refusedHere = (node: TestNode, round: number) =>
    eventually(`the rejection of round ${round}`, async () => {
      const { last_refusal: refusal } = await node.client.status();
      return refusal?.round === round && refusal.code === 'quarantined';
    });

  it('retains its observations and budget, and contributes again afterwards', async () => {
    const settings = { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '0.06' };
    // With periods, the observations would expire with the rounds that the node misses.
    let node = await begin(settings, { preset: 'basic', cluster: { quarantine_rounds: 3 } }, 'router-1');
    const acquit = convict(coordinator.local.state, 'router-1');
    await node.client.postObservations([row, row]);
    expect((await node.client.status()).quarantine).toBeNull();

    // The node learns of the quarantine when its contribution is rejected. The charge stays open until the round ends.
    const first = coordinator.startRound(noisy);
    await coordinator.releaseSlots(first, nodes);
    await eventually('the rejection', async () => (await node.client.status()).quarantine?.until_round === 3);
    expect(refusedThere()).toBe(1);
    expect((await node.client.status()).observations).toEqual({ waiting: 0, taken: 2 });
    expect((await node.client.status()).privacy?.open_rho).toBeGreaterThan(0);
    await coordinator.closeRound(first, 1);
    await ended(first);
    await eventually('settlement', async () => (await participation(node))?.state === 'left_out');
    expect(await node.client.status()).toMatchObject({
      observations: { waiting: 2, taken: 0 },
      privacy: { spent_rho: 0, open_rho: 0 },
      quarantine: { until_round: 3 },
    });

    // The node does not prepare the following rounds, so nothing is charged, claimed or sent.
    const second = coordinator.startRound(noisy);
    await refusedHere(node, 2);
    expect(await node.client.status()).toMatchObject({
      observations: { waiting: 2, taken: 0 },
      privacy: { spent_rho: 0, open_rho: 0 },
    });
    await publishWithout(node, second);
    await eventually(
      'the result of the second round',
      async () => (await node.client.signal())?.signal.aggregation_round === 2,
    );
    await node.stop('SIGKILL');
    node = nodes[1] = await TestNode.start(fleet.environment('router-1', coordinator.port, settings));
    expect((await node.client.status()).quarantine).toEqual({ until_round: 3 });
    const third = coordinator.startRound(noisy);
    await refusedHere(node, 3);
    await publishWithout(node, third);
    expect(await joined(node)).toEqual([1]);
    expect(refusedThere()).toBe(1);
    expect((await node.client.status()).privacy).toMatchObject({ spent_rho: 0, open_rho: 0 });

    acquit();
    await coordinator.publishRound(nodes, noisy);
    await eventually('settlement', async () => (await participation(node))?.state === 'included');
    expect(await joined(node)).toEqual([4, 1]);
    expect(await node.client.status()).toMatchObject({
      observations: { waiting: 0, taken: 0 },
      quarantine: null,
      last_refusal: null,
    });
  });

  it('ignores a quarantine that the policy does not allow', async () => {
    const node = await begin();
    const { state } = coordinator.local;
    const { view } = state;
    const acquit = convict(state, 'router-1');
    await node.client.postObservations([row]);
    const first = coordinator.startRound(plain);
    // The coordinator applies a quarantine that the authority has not signed.
    const clusters = view.policy.clusters.map((cluster) => ({ ...cluster, quarantine_rounds: 10_000 }));
    state.view = { ...view, policy: { ...view.policy, clusters } };
    await coordinator.releaseSlots(first, nodes, 1000);
    await eventually('the rejection', () => refusedThere() > 0);
    state.view = view;
    await coordinator.closeRound(first, 1);
    await ended(first);
    await eventually('settlement', async () => (await participation(node))?.state === 'left_out');
    expect((await node.client.status()).quarantine).toBeNull();
    acquit();
    await coordinator.publishRound(nodes, plain);
    await eventually('the second round', async () => (await joined(node)).includes(2));
    await eventually('settlement', async () => (await participation(node))?.state === 'included');
  });
});
