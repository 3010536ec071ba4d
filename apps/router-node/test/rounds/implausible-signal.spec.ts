/**
 * Tests GET /v1/signal after a round whose result is impossible for an honest fleet. It must return the last usable
 * result and explain why there is no newer one.
 */
import { takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { contribute } from '@secagg/protocol/internal/core/router/contribute';
import { evolveRouter } from '@secagg/protocol/internal/core/router/role';
import { emptyRouter, type RouterContext } from '@secagg/protocol/internal/core/router/state';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { eventually } from '@secagg/test-support/wait';
import { randomBytes } from 'node:crypto';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

it("retains the last usable result and names the implausible round's routers", async () => {
  // Proofs would exclude the contribution that makes the sum implausible.
  const fleet = new NodeFleet({
    preset: 'basic',
    pairs: { tasks: [], maxRequests: 100, measures: ['success'] },
    routers: 2,
    committee: { size: 1, threshold: 1 },
  });
  const coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const node = await TestNode.start(fleet.environment('router-0', coordinator.port));
  const attacker = new MaliciousRouter(fleet);
  const runRound = async (requests: number): Promise<string> => {
    await node.client.postObservations([{ model: 'm1', task: 'general', success: true, latency_s: 1 }]);
    const key = coordinator.startRound({ maxParticipants: 2 });
    coordinator.local.contribute(key, attacker.contribution(coordinator, key, requests));
    await coordinator.releaseSlots(key, [node]);
    await eventually('publication', () => coordinator.round(key).phase === 'published');
    await eventually('the node has settled', async () => {
      const { participations } = await node.client.status();
      return participations.some(({ round, state }) => key.endsWith(`/${round}`) && state === 'included');
    });
    return key;
  };
  const get = (path: string) => request(`http://127.0.0.1:${node.port}${path}`);
  try {
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await runRound(300);
    const none = await get('/v1/signal');
    expect(none.statusCode).toBe(404);
    expect(await none.body.json()).toMatchObject({
      code: 'not_found',
      detail: expect.stringContaining('round 1 was verified') as string,
    });

    await runRound(50);
    // These rounds have no noise.
    const { privacy } = await node.client.status();
    expect(privacy).toMatchObject({ without_noise: 2, protected: expect.stringContaining('no privacy guarantee') });
    const usable = await node.client.signal();
    expect(usable).toMatchObject({
      signal: { aggregation_round: 2, reward_signals: { 'm1:general': { total_samples: 51 } } },
    });
    expect(usable).not.toHaveProperty('newer_implausible');

    await runRound(300);
    const kept = await node.client.signal();
    expect(kept?.signal).toEqual(usable?.signal);
    expect(kept?.newer_implausible).toMatchObject({
      round: 3,
      groups: [{ group: 0, routers: ['router-0', 'router-1'], reason: 'out_of_range', field: 'samples' }],
    });
    expect(await scrapeMetrics(node.url)).toMatch(/^secure_agg_rounds_implausible_total\{cluster="[0-9a-f]+"\} 2$/m);
  } finally {
    await node.stop();
    await coordinator.close();
    fleet.remove();
  }
});

/** Acts as router-1, which claims an arbitrary number of successful requests for the first key. */
class MaliciousRouter {
  private readonly state;

  constructor(private readonly fleet: NodeFleet) {
    this.state = emptyRouter(fleet.view);
    for (const event of takeFreshness(this.state, fleet.freshness, Date.now())) evolveRouter(this.state, event);
  }

  contribution(coordinator: CoordinatorDouble, key: string, requests: number): Uint8Array {
    const context: RouterContext = {
      identity: this.fleet.routers[1],
      limits: {
        privacyUnit: 'request',
        maxRoundRhoUnits: Number.MAX_SAFE_INTEGER,
        budget: { units: Number.MAX_SAFE_INTEGER, window: 'lifetime' },
        minHonestPerGroup: 1,
        unsafeNoNoise: true,
      },
    };
    const open = openRoundMessage.decode(coordinator.local.open(key));
    const round = checkRound(this.state, context, open, Date.now());
    const vector = new Float64Array(round.dimension);
    const { fields } = round.config.layout;
    fields.forEach(({ name, bound_units, centre_units }, f) => {
      if (name === 'samples' || name === 'successes') vector[f] = requests * (bound_units - centre_units);
    });
    const random = (length: number) => new Uint8Array(randomBytes(length));
    const { events, reply } = contribute(this.state, context, round, vector, random, Date.now());
    for (const event of events) evolveRouter(this.state, event);
    return reply;
  }
}
