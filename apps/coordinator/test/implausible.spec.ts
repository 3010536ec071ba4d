/**
 * Tests rounds whose sums honest routers could not have produced. They must finish and be reported as implausible. The
 * fleets have no proofs, which would exclude the contributions that cause such sums.
 */
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest, buildVector } from './support/parties';

type Vectors = (router: HttpRouter, round: VerifiedRound) => Float64Array;

async function runRounds(fleet: CoordinatorFleet, plan: object, rounds: readonly Vectors[]) {
  // Use a long deadline, so that each round closes only when all contributions have arrived.
  const running = await TestCoordinator.start(fleet, fleet.config({}, { durationMs: 600_000, ...plan }));
  try {
    running.startCommittee(1);
    await running.waitForEpoch();
    const { client } = running;
    const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
    const phases = [];
    for (const vector of rounds) {
      const action = { action: 'start-round', cluster: fleet.cluster } as const;
      const open = await client.startRound(fleet.cluster, operatorRequest(fleet, fleet.operator, action));
      const { round } = roundConfigMessage.decode(open.announcement.body);
      for (const router of routers) {
        const bytes = router.buildFrom(open, (verified) => vector(router, verified));
        await router.send(client, open, bytes);
      }
      phases.push((await client.roundStatus(fleet.cluster, round, { waitMs: 30_000 }))?.phase);
    }
    await running.waitForFinishedRounds(rounds.length);
    const signal = await client.signal(fleet.cluster);
    const metrics = await client.readMetrics();
    return { phases, signal, metrics };
  } finally {
    await running.stop();
  }
}

const createFleet = (): CoordinatorFleet =>
  new CoordinatorFleet({
    preset: 'basic',
    pairs: { maxRequests: 1000 },
    routers: 5,
    committee: { size: 1, threshold: 1 },
  });

const boast: Vectors = (router, round) => buildVector(round, router.identity.id === 'router-0' ? 13_806 : 100);

it("marks a sum above the routers' combined limit as implausible", async () => {
  const fleet = createFleet();
  const { phases, signal, metrics } = await runRounds(fleet, {}, [boast]);
  expect(phases).toEqual(['published']);
  expect(signal?.implausible).toEqual([
    {
      group: 0,
      routers: fleet.routers.map(({ id }) => id),
      reason: 'out_of_range',
      key: expect.any(String) as string,
      field: 'samples',
    },
  ]);
  expect(signal?.signal.reward_signals).toEqual({});
  expect(metrics).toMatch(/^secure_agg_rounds_implausible_total\{cluster="[0-9a-f]+"\} 1$/m);
});

it('keeps serving the last usable result, with a notice', async () => {
  const fleet = createFleet();
  const honest: Vectors = (_router, round) => buildVector(round, 100);
  const { signal } = await runRounds(fleet, {}, [honest, boast]);
  expect(signal?.signal).toMatchObject({ aggregation_round: 1, reward_signals: { 'm1:t1': { total_samples: 500 } } });
  expect(signal).not.toHaveProperty('implausible');
  expect(signal?.newer_implausible).toMatchObject({ round: 2, groups: [{ group: 0, reason: 'out_of_range' }] });
});
