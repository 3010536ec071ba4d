/** Tests which data a node sends if rounds overlap, or if the coordinator changes the type of its rounds. */
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { eventually } from '@secagg/test-support/wait';
import { type RouterNode } from '../../src/handle';
import { startRouterNode } from '../../src/service';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { findWorkerScript, TestNode } from '../support/test-node';

const privacy = { unit: 'router', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000 } as const;
const vectorPlan = { keys: [], fields: [], vector: { length: 2, l2Bound: 1 }, maxRequestsPerRouter: 1, privacy };
/** The node prepares such a round immediately, but does not send its contribution during the test. */
const late = { sendDelayMs: 120_000, durationMs: 240_000 };

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: RouterNode;
/** How far the node's clock is ahead of the coordinator's. */
let clockOffsetMs: number;

/** Serves the plan of a vector cluster, and passes other requests to `intercept`. */
function servePlan(intercept: CoordinatorDouble['intercept'] = () => false, length = 2): void {
  coordinator.intercept = (request, response) => {
    if (!request.url?.endsWith('/catalogue')) return intercept(request, response);
    const vector = { length, bound_nanos: 1e9, bound_units: 2 ** 24 };
    response.end(JSON.stringify({ cluster: fleet.cluster, keys: [], fields: [], vector }));
    return true;
  };
}

async function start(preset: 'vectors' | 'basic'): Promise<void> {
  fleet = new NodeFleet({
    preset,
    routers: 2,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  servePlan();
  await coordinator.listen();
  const environment = fleet.environment('router-0', coordinator.port, { SECAGG_LOG_LEVEL: 'silent' });
  clockOffsetMs = 0;
  const options = { environment, workerScript: findWorkerScript(), now: () => Date.now() + clockOffsetMs };
  node = await startRouterNode({ privacyUnit: preset === 'vectors' ? 'router' : 'request' }, options);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
}

async function stop(): Promise<void> {
  await node.close();
  await coordinator.close();
  fleet.remove();
}

beforeEach(() => start('vectors'));
afterEach(stop);

const findRound = async (round: number) => (await node.status()).participations.find((entry) => entry.round === round);

/** Announces a round, and waits until the node has prepared its contribution. */
async function prepareRound(plan: Partial<RoundPlan>): Promise<void> {
  const { round } = coordinator.round(coordinator.startRound({ ...plan, ...late })).verified.config;
  await eventually('a contribution', async () => (await findRound(round)) !== undefined);
}

/** Returns `already_sent` if a round has the previous vector, and `replaced` if that vector was still waiting. */
const submit = async () => (await node.vectors.submit([0.6, 0], { after: 0 })).status;

describe('when a round starts before the node has learned that the previous round aborted', () => {
  it('puts the vector of the aborted round into the new round', async () => {
    let revealAbort: (() => void) | undefined;
    let isRevealed = false;
    servePlan((request, response) => {
      const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost');
      // This poll shows that the node has seen round 2.
      if (pathname.endsWith('/rounds/open') && searchParams.get('after') === '2' && !isRevealed) {
        isRevealed = true;
        setTimeout(() => revealAbort?.(), 500);
      }
      if (isRevealed || !pathname.endsWith('/rounds/1')) return false;
      revealAbort = () => coordinator.answerTo(request, response);
      return true;
    });
    await submit();
    const key = coordinator.startRound(vectorPlan);
    await coordinator.releaseSlots(key, [{ client: node }]);
    await eventually('a poll for the outcome', () => revealAbort !== undefined);
    await coordinator.closeRound(key, 1);
    await eventually('an abort', () => coordinator.round(key).phase === 'aborted');
    await prepareRound(vectorPlan);
    await eventually('round 1 is settled', async () => (await findRound(1))?.state !== 'sent');
    expect(await submit()).toBe('already_sent');
  });
});

describe("when a node reconnects during a round after it has missed the cluster's first round", () => {
  let other: TestNode;
  beforeEach(async () => {
    other = await TestNode.start(fleet.environment('router-1', coordinator.port, { SECAGG_PRIVACY_UNIT: 'router' }));
  });
  afterEach(() => other.stop());

  it('does not send a vector from before the missed round', async () => {
    await submit();
    let isAway = true;
    let hasNoticed = false;
    servePlan((request, response) => {
      const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost');
      // Never report the latest round, so that the node prepares round 2 before it learns of round 1.
      if (pathname.endsWith('/rounds/latest')) return true;
      if (!isAway || !pathname.endsWith('/rounds/open') || searchParams.get('router') !== 'router-0') return false;
      // A node requests an immediate response after a failed poll.
      hasNoticed ||= Number(searchParams.get('wait_ms')) === 0;
      response.destroy();
      return true;
    });
    await eventually('the outage', () => hasNoticed);
    await coordinator.publishRound([other], { ...vectorPlan, minParticipantsPerGroup: 1 });
    coordinator.startRound({ ...vectorPlan, ...late });
    isAway = false;
    await eventually('a contribution', async () => (await findRound(2)) !== undefined);
    expect(await submit()).not.toBe('already_sent');
  });
});

// Otherwise, a coordinator could backdate a round and learn from the node's silence how long the preparation took.
describe('when the time for joining a round expires during the preparation', () => {
  it.each([
    ['a vector round', vectorPlan],
    ['a routing round', {}],
  ])('still contributes to %s', async (_, plan) => {
    if (plan !== vectorPlan) await stop().then(() => start('basic'));
    servePlan((request) => {
      // The node sends this poll after it has accepted round 1, and before it prepares the contribution.
      if (/\/rounds\/open\?.*after=1\b/.test(request.url ?? '')) clockOffsetMs = 61_000;
      return false;
    });
    await prepareRound(plan);
    expect(await findRound(1)).toBeDefined();
  });
});

describe('when the coordinator changes the type of its rounds', () => {
  it('declines a routing round, and retains its vector', async () => {
    await submit();
    coordinator.startRound({ privacy: { ...privacy, routerClipNorm: 1000 } });
    await eventually('the rejection', async () => (await node.status()).last_refusal?.code === 'policy');
    expect(await submit()).toBe('replaced');
  });

  it('never puts an observation into a vector round', async () => {
    await node.observe({ model: 'm1', task: 't1', success: true, latency_s: 1 });
    await prepareRound(vectorPlan);
    expect((await node.status()).observations).toEqual({ waiting: 1, taken: 0 });
  });
});

describe('when the operator has just changed the length', () => {
  it('accepts a vector of the new length before any round', async () => {
    await submit();
    servePlan(undefined, 3);
    expect(await node.vectors.submit([0.6, 0, 0])).toMatchObject({ status: 'replaced' });
  });
});
