/** Kills processes just before and just after every durable write and every send. */
import { eventually } from '@secagg/test-support/wait';
import { type RouterNodeClient } from '@secagg/client';
import { auditTranscript, type OpenedRound } from '@secagg/protocol';
import { CoordinatorDouble } from './support/coordinator-double';
import { TestFleet, type TestFleetOptions } from './support/fleet';
import { NodeProcess } from './support/node-process';
import { type AnyNode, LocalNode } from './support/running-node';

jest.setTimeout(400_000);

let fleet: TestFleet;
let coordinator: CoordinatorDouble;
const running = new Set<AnyNode>();

const start = async (id: string, overrides: Record<string, string> = {}): Promise<NodeProcess> => {
  const node = await NodeProcess.start(fleet.environment(id, coordinator.port, overrides));
  running.add(node);
  return node;
};

/** Starts a node that will not crash, and so needs no process. */
async function startSurvivor(id: string): Promise<LocalNode> {
  const node = await LocalNode.start(fleet.environment(id, coordinator.port));
  running.add(node);
  return node;
}

/** Long enough for all restarts on a busy machine. */
const plan = { durationMs: 600_000 };

async function begin(options: TestFleetOptions): Promise<void> {
  fleet = new TestFleet({ preset: 'recommended-exact', ...options });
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

/** To cover failpoints inside transactions and all other points, run `npm run crash-test -- --matrix`. */
const around = (event: string): string[] => [`before-durable:${event}`, `after-durable:${event}`];

it('counts observations in exactly one round, whenever the router is killed', async () => {
  const points = [
    ...around('observations-accepted'),
    ...around('observations-taken'),
    ...around('fleet-updated'),
    ...around('contribution-prepared'),
    'before-send:contribution',
    'after-send:contribution',
    ...around('receipt-received'),
    ...around('round-settled'),
    ...around('observations-released'),
  ];
  const models = points.map((_, i) => `m${String(i).padStart(2, '0')}`);
  const pairs = { models, tasks: [], measures: ['success'] };
  await begin({ routers: points.length + 1, committee: { size: 1, threshold: 1 }, pairs });
  const witness = await startSurvivor('router-0');
  const nodes: AnyNode[] = await Promise.all(
    points.map((point, i) => start(`router-${i + 1}`, { SECAGG_UNSAFE_CRASH_AT: point })),
  );
  const crashes = points.map(() => 0);
  /** Waits until the condition is true at every node, and restarts any node that crashes. */
  const untilAll = (what: string, condition: (client: RouterNodeClient, i: number) => Promise<boolean>) =>
    Promise.all(
      points.map((point, i) => {
        const check = async (): Promise<boolean> => {
          if (nodes[i].exit) {
            expect(nodes[i].exit.signal).toBe('SIGKILL');
            crashes[i] += 1;
            nodes[i] = await startSurvivor(`router-${i + 1}`);
          }
          return nodes[i].port !== undefined && condition(nodes[i].client, i).catch(() => false);
        };
        return eventually(`${what} with ${point}`, check, 300_000);
      }),
    );
  const once = { attempts: 1 };

  coordinator.startEpoch();
  await untilAll('the acknowledgement', async (client, i) => {
    const rows = Array.from({ length: 5 }, () => ({ model: models[i], task: 'general', success: true, latency_s: 1 }));
    return (await client.postObservations(rows, { idempotencyKey: 'only', ...once })).accepted === 5;
  });
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  const first = coordinator.startRound(plan);
  await untilAll('the preparation', async (client) => (await client.status(once)).participations.length > 0);
  await coordinator.releaseSlots(first, [witness]);
  await untilAll('the settlement', async (client, i) => {
    const { waiting, taken } = (await client.status(once)).observations;
    return crashes[i] > 0 && waiting + taken === 0;
  });
  expect(crashes).toEqual(points.map(() => 1));

  // The priors also count the observations once, and still have them after publication.
  const own = points.map(() => 0);
  await untilAll('the priors', async (client, i) => {
    own[i] = (await client.priors({ model: models[i] }))?.pack.priors[0]?.own_requests ?? 0;
    return own[i] > 0;
  });
  expect(own.map(Math.round)).toEqual(points.map(() => 5));

  const second = await coordinator.publishRound([witness, ...nodes], plan);
  const countRequests = (key: string): number[] => {
    const audited = auditTranscript(fleet.authority.publicKey, coordinator.local.transcript(key)) as OpenedRound;
    const { fields } = audited.round.config.layout;
    expect([fields[0].name, audited.sums[0].size]).toEqual(['samples', points.length + 1]);
    return models.map((_, i) => audited.sums[0].values[i * fields.length] / fields[0].scale);
  };
  expect([first, second].map(countRequests)).toEqual([points.map(() => 5), points.map(() => 0)]);
});

it('completes a round without conflicting messages, whenever a member is killed', async () => {
  // With threshold 2 of 3, every member is needed at every step.
  await begin({ routers: 3, committee: { size: 3, threshold: 2 } });
  const others = [await start('router-0'), await start('router-1')];

  coordinator.startEpoch();

  const steps = (events: [string, string][]) =>
    events.flatMap(([event, message]) => [...around(event), `before-send:${message}`, `after-send:${message}`]);
  const doomed = (point: string) => start('router-2', { SECAGG_UNSAFE_CRASH_AT: point });
  const death = async (node: NodeProcess, point: string): Promise<void> => {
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
  const back = await start('router-2');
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
