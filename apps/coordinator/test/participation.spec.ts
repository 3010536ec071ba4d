/** Compares round metrics with the test's own counts, across clusters of different sizes and failed rounds. */
import { createClusterHash, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

const small = createClusterHash('small', 'a-salt-for-tests-only');
const fleet = new CoordinatorFleet({
  routers: 7,
  committee: { size: 1, threshold: 1 },
  otherClusters: [small],
});
const plan = {
  keys: ['m1:t1'],
  minParticipantsPerGroup: 2,
  maxParticipants: 7,
  sendDelayMs: 0,
  privacy: { rho: fleet.terms.rho },
};
/** The coordinator's clock stands still until the test closes a round. */
let nowMs = Date.now();
const host = { random, now: () => nowMs };
let running: TestCoordinator;

beforeAll(async () => {
  running = await TestCoordinator.start(
    fleet,
    fleet.config({ clusters: [fleet.cluster, small].map((cluster) => ({ ...plan, cluster })) }),
    { now: host.now },
  );
  running.startCommittee(1, host);
  await running.waitForEpoch();
});
afterAll(() => running.stop());

/** The test's own observations of a round. */
interface Seen {
  readonly cluster: string;
  readonly round: number;
  /** The number of routers with a receipt. `active` is the number that have polled the cluster so far. */
  readonly accepted: number;
  readonly active: number;
  readonly phase: string;
}
const asked = new Map<string, Set<string>>([fleet.cluster, small].map((cluster) => [cluster, new Set()]));

/** Runs a round. The first `sending` polling routers contribute on time, and `late` more try after it closes. */
async function round(cluster: typeof small, asking: readonly number[], sending: number, late = 0): Promise<Seen> {
  const { client } = running;
  const polling = asking.map((i) => fleet.routers[i]);
  for (const { id } of polling) asked.get(cluster)?.add(id);
  const about = { action: 'start-round', cluster, overrides: { duration_ms: 1500 } } as const;
  const open = await client.startRoundWith(polling, cluster, operatorRequest(fleet, fleet.operator, about, nowMs));
  const { round: number, deadline_ms: deadlineMs } = roundConfigMessage.decode(open.announcement.body);
  const routers = polling.map((identity) => new HttpRouter(fleet.view, identity, host));
  const built = routers.slice(0, sending + late).map((router) => ({ router, bytes: router.build(open, 3) }));
  for (const { router, bytes } of built.slice(0, sending)) await router.send(client, open, bytes);
  nowMs = deadlineMs;
  const phase = (await client.roundStatus(cluster, number, { waitMs: 20_000 }))?.phase ?? '';
  for (const { router, bytes } of built.slice(sending))
    await expect(router.send(client, open, bytes)).rejects.toThrow(SecaggError);
  return { cluster, round: number, accepted: sending, active: asked.get(cluster)?.size ?? 0, phase };
}

const metrics = (): Promise<string> => running.client.readMetrics();
const fetchRate = async (cluster: string): Promise<number> =>
  Number(new RegExp(`^federation_participation_rate\\{cluster="${cluster}"\\} (.+)$`, 'm').exec(await metrics())?.[1]);
const fetchOverview = async (cluster: string) => {
  const { clusters } = await running.client.overview();
  return clusters.find((each) => each.cluster === cluster);
};

it('computes the participation rate per cluster', async () => {
  const large = await round(fleet.cluster, [0, 1, 2, 3, 4], 4);
  const both = await round(small, [5, 6], 2);
  expect([large.phase, both.phase]).toEqual(['published', 'published']);
  expect(await fetchRate(small)).toBe(1);
  expect(await fetchRate(fleet.cluster)).toBe(large.accepted / large.active);
});

it('reports the last published round despite late routers and aborts', async () => {
  const seen = [
    await round(fleet.cluster, [0, 1, 2, 3], 3, 1),
    await round(fleet.cluster, [0, 1], 1, 1),
    await round(small, [5, 6], 1),
  ];
  expect(seen.map(({ phase }) => phase)).toEqual(['published', 'aborted', 'aborted']);
  const [published, aborted, last] = seen;
  expect(await fetchRate(fleet.cluster)).toBe(published.accepted / published.active);
  expect(await fetchRate(small)).toBe(1);
  expect(await fetchOverview(fleet.cluster)).toMatchObject({
    latest: { round: aborted.round, phase: 'aborted', contributions: aborted.accepted },
    published: {
      round: published.round,
      contributions: published.accepted,
      result: { participants: published.accepted },
    },
  });
  expect(await fetchOverview(small)).toMatchObject({
    latest: { round: last.round, phase: 'aborted', contributions: last.accepted },
    published: { round: last.round - 1, result: { participants: 2 } },
  });
  await running.waitForFinishedRounds(5);
  const counted = /^federated_rounds_completed_total\{cluster="(\w+)"\} (\d+)$/gm;
  expect(Object.fromEntries([...(await metrics()).matchAll(counted)].map(([, cluster, n]) => [cluster, n]))).toEqual({
    [fleet.cluster]: '2',
    [small]: '1',
  });
});
