/** Runs rounds with signed pairs among nodes without features, one of which reports milliseconds. */
import { SignalAccumulator } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { createRows, PAIRS } from '../support/summed-rounds';

const PERIOD_MS = 60_000;

describe.each(['requests', 'signals'] as const)('when a router reports %s in milliseconds', (input) => {
  let fleet: NodeFleet;
  let coordinator: CoordinatorDouble;
  const nodes: TestNode[] = [];

  async function start(index: number): Promise<void> {
    const environment = fleet.environment(`router-${index}`, coordinator.port);
    nodes[index] = await TestNode.start(environment, { withoutFeatures: true });
  }

  async function report(index: number, latency: number): Promise<unknown> {
    const rows = createRows(200, { latency_s: latency });
    if (input === 'requests') return nodes[index].client.postObservations(rows);
    // An accumulator that outlived a round could span more than one period, which the node rejects.
    const accumulator = new SignalAccumulator();
    for (const row of rows) accumulator.add(row);
    return nodes[index].client.submitSignal({ ...accumulator.take(), cluster_hash: fleet.cluster });
  }

  async function runRound(round: number, latencies: readonly number[]): Promise<void> {
    await Promise.all(latencies.map((latency, index) => report(index, latency)));
    await coordinator.publishRound(nodes);
    for (const { client } of nodes)
      await eventually('the result', async () => (await client.status()).signal_round === round);
  }

  async function listWarnings({ client }: TestNode): Promise<string[]> {
    const { warnings = [], due = [] } = await client.status();
    const details = warnings.filter(({ code }) => code === 'differs_from_fleet').map(({ detail }) => detail);
    expect(due.filter(({ reason }) => reason === 'differs_from_fleet').map(({ detail }) => detail)).toEqual(details);
    return details;
  }

  beforeAll(async () => {
    const layout = createSignedLayout({ input, pairs: { ...PAIRS, maxRequests: 1000 } });
    fleet = new NodeFleet({
      routers: 2,
      committee: { size: 1, threshold: 1 },
      preset: 'recommended-exact',
      periodMs: PERIOD_MS,
      cluster: { layout },
    });
    coordinator = new CoordinatorDouble(fleet);
    await coordinator.listen();
    for (const index of [0, 1]) await start(index);
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    // A node may date a signal a sixtieth of a period early.
    coordinator.clock.advance(PERIOD_MS / 60);
    await runRound(1, [3, 3000]);
  });

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    await coordinator.close();
    fleet.remove();
  });

  it('warns only that node', async () => {
    expect(await listWarnings(nodes[0])).toEqual([]);
    expect(await listWarnings(nodes[1])).toEqual([expect.stringMatching(/latency of m:general .* but about 3 s/)]);
  });

  it('still warns after a restart', async () => {
    await nodes[1].stop();
    await start(1);
    expect(await listWarnings(nodes[1])).toHaveLength(1);
    expect((await nodes[1].client.status()).due?.map(({ reason }) => reason)).toContain('dominates_measure');
  });

  it('includes the node in the next round, and clears the warning', async () => {
    await runRound(2, [3, 3]);
    expect(await listWarnings(nodes[1])).toEqual([]);
  });
});
