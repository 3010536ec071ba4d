/** Kills processes just before and just after every durable write and every send. */
import { eventually } from '@secagg/test-support/wait';
import { type RouterNodeClient } from '@secagg/client';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../support/fleet';
import { TestNode } from '../support/test-node';

jest.setTimeout(400_000);

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
const running = new Set<TestNode>();

const start = async (id: string, overrides: Record<string, string> = {}): Promise<TestNode> => {
  const node = await TestNode.spawn(fleet.environment(id, coordinator.port, overrides));
  running.add(node);
  return node;
};

/** Starts a node that will not crash, and so needs no process. */
async function startSurvivor(id: string): Promise<TestNode> {
  const node = await TestNode.start(fleet.environment(id, coordinator.port));
  running.add(node);
  return node;
}

/** Long enough for all restarts on a busy machine. */
const plan = { durationMs: 600_000 };

async function begin(options: NodeFleetOptions): Promise<void> {
  fleet = new NodeFleet({ preset: 'recommended-exact', ...options });
  coordinator = new CoordinatorDouble(fleet, {
    reportGraceMs: 60_000,
    answerGraceMs: 60_000,
    proposalTimeoutMs: 300_000,
    undecidedTimeoutMs: 300_000,
  });
  await coordinator.listen();
}

afterEach(async () => {
  await Promise.all([...running].map((node) => node.stop('SIGKILL')));
  running.clear();
  await coordinator.close();
  fleet.remove();
});

/** To cover all other crash points, run `npm run crash-test -- --matrix`. */
const around = (event: string): string[] => [`before-durable:${event}`, `after-durable:${event}`];

/** Returns the crash points that a router reaches before or after each of its steps, in their order. */
const listRouterPoints = (moment: 'before' | 'after'): string[] => [
  `${moment}-durable:fleet-updated`,
  `${moment}-durable:observations-accepted`,
  `${moment}-durable:observations-taken`,
  `${moment}-durable:contribution-prepared`,
  `${moment}-send:contribution`,
  `${moment}-durable:receipt-received`,
  `${moment}-durable:round-settled`,
  `${moment}-durable:observations-released`,
];

it('counts observations in exactly one round, whenever the router is killed', async () => {
  // Each router recovers from one crash point, and continues until it reaches its next one.
  const victims = [
    listRouterPoints('before'),
    ['accepted', 'taken', 'released'].map((write) => `in-durable:observations-${write}`),
    listRouterPoints('after'),
  ];
  const models = victims.map((_, i) => `m${i}`);
  const pairs = { models, tasks: [], measures: ['success'] };
  await begin({ routers: victims.length + 1, committee: { size: 1, threshold: 1 }, pairs });
  const witness = await startSurvivor('router-0');
  const crashes = victims.map(() => 0);
  const getNextPoint = (i: number): string | undefined => victims[i].at(crashes[i]);
  const startVictim = (i: number): Promise<TestNode> => {
    const [id, point] = [`router-${i + 1}`, getNextPoint(i)];
    return point ? start(id, { SECAGG_UNSAFE_CRASH_AT: point }) : startSurvivor(id);
  };
  const nodes = await Promise.all(victims.map((_, i) => startVictim(i)));
  /** Waits until the condition is true at every node, and restarts any node that crashes. */
  const untilAll = (what: string, condition: (client: RouterNodeClient, i: number) => Promise<boolean> | boolean) =>
    Promise.all(
      victims.map((_, i) => {
        const check = async (): Promise<boolean> => {
          if (nodes[i].exit) {
            expect(nodes[i].exit.signal).toBe('SIGKILL');
            crashes[i] += 1;
            nodes[i] = await startVictim(i);
          }
          return nodes[i].port !== undefined && Promise.resolve(condition(nodes[i].client, i)).catch(() => false);
        };
        return eventually(what, check, 300_000).catch((cause: unknown) => {
          throw new Error(`router-${i + 1} is stuck; its next crash point is ${getNextPoint(i)}`, { cause });
        });
      }),
    );
  const once = { attempts: 1 };

  // A process that is about to crash at the fleet documents must not accept the batch.
  await untilAll('the fleet documents', (_, i) => !getNextPoint(i)?.endsWith(':fleet-updated'));
  coordinator.startEpoch();
  await untilAll('the acknowledgement', async (client, i) => {
    const row = { model: models[i], task: 'general', success: true, latency_s: 1 };
    const rows = [...Array.from({ length: 5 }, () => row), { ...row, model: 'unlisted' }];
    return (await client.postObservations(rows, { idempotencyKey: 'only', ...once })).accepted === 6;
  });
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  const first = coordinator.startRound(plan);
  await untilAll('the preparation', async (client) => (await client.status(once)).participations.length > 0);
  await coordinator.releaseSlots(first, [witness]);
  await untilAll('the settlement', async (client, i) => {
    const { waiting, taken } = (await client.status(once)).observations;
    return getNextPoint(i) === undefined && waiting + taken === 0;
  });
  for (const { client } of nodes) {
    const { expired = {} } = (await client.status()).periods ?? {};
    expect(Object.entries(expired).filter(([, requests]) => requests !== 0)).toEqual([['unlisted', 1]]);
  }

  // The priors also count the observations once, and still have them after publication.
  const own = victims.map(() => 0);
  await untilAll('the priors', async (client, i) => {
    own[i] = (await client.priors({ model: models[i] }))?.pack.priors[0]?.own_requests ?? 0;
    return own[i] > 0;
  });
  expect(own.map(Math.round)).toEqual(victims.map(() => 5));

  const second = await coordinator.publishRound([witness, ...nodes], plan);
  const countRequests = (key: string): number[] => {
    const audited = auditTranscript(fleet.authority.publicKey, coordinator.local.transcript(key)) as OpenedRound;
    const { fields } = audited.round.config.layout;
    expect([fields[0].name, audited.sums[0].size]).toEqual(['samples', victims.length + 1]);
    return models.map((_, i) => audited.sums[0].values[i * fields.length] / fields[0].scale);
  };
  expect([first, second].map(countRequests)).toEqual([victims.map(() => 5), victims.map(() => 0)]);
});

it('completes a round without conflicting messages, whenever a member is killed', async () => {
  // With threshold 2 of 3, every member is needed at every step.
  await begin({ routers: 3, committee: { size: 3, threshold: 2 } });
  const others = [await startSurvivor('router-0'), await startSurvivor('router-1')];

  coordinator.startEpoch();

  const steps = (events: [string, string][]) =>
    events.flatMap(([event, message]) => [...around(event), `before-send:${message}`, `after-send:${message}`]);
  const doomed = (point: string) => start('router-2', { SECAGG_UNSAFE_CRASH_AT: point });
  const death = async (node: TestNode, point: string): Promise<void> => {
    await eventually(point, () => node.exit !== undefined);
    expect(node.exit?.signal).toBe('SIGKILL');
    running.delete(node);
    await node.untilEnded();
  };
  const crash = async (point: string): Promise<void> => death(await doomed(point), point);
  // Durable steps are not repeated, so each restart reaches the next failpoint.
  for (const point of steps([
    ['seat-made', 'seat'],
    ['epoch-body-signed', 'epoch-signature'],
  ]))
    await crash(point);
  const [first, ...later] = steps([
    ['reported', 'report'],
    ['voted', 'vote'],
    ['answered', 'answer'],
  ]);
  // The third contribution closes the round, so the member that sends it may report immediately.
  const member = await doomed(first);
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  coordinator.beginPeriod();
  for (const node of others)
    await node.client.postObservations([{ model: 'm1', task: 't1', success: true, latency_s: 1 }]);
  const key = coordinator.startRound(plan);
  await coordinator.releaseSlots(key, [...others, member]);
  await eventually('its own contribution', () => coordinator.round(key).accepted.size === 3);
  await death(member, first);
  for (const point of later) await crash(point);
  const back = await startSurvivor('router-2');
  await eventually('publication', () => coordinator.round(key).phase === 'published');
  await eventually(
    'its own settlement',
    async () => (await back.client.status()).participations[0]?.state === 'included',
  );
  expect((await back.client.signal())?.signal.reward_signals['m1:t1'].total_samples).toBe(2);
  // Two errors are expected: one tells a member that an open round has closed, and the other tells a router that no
  // member has attested the outcome yet.
  const isToldToWait = ({ code, path }: (typeof coordinator.refused)[number]) =>
    (code === 'stale_round' && path.endsWith('/arrivals')) || (code === 'not_found' && path.endsWith('/outcome'));
  expect(coordinator.refused.filter((each) => each.code !== 'no_round' && !isToldToWait(each))).toEqual([]);
});
