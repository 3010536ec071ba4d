/** Follows the accounts of a recommended fleet through a restart, a missed round, aborts and a replaced disk. */
import { rmSync, writeFileSync } from 'node:fs';
import { getLedgerMarkerPath } from '@secagg/host/ledger-marker';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

const SYMPTOMS = ['requests_lost', 'names_stopped_matching', 'rounds_failing', 'before_first_period'];

let fleet: Fleet;
jest.setTimeout(600_000);

const report = (id: string, model: string, length: number): Promise<unknown> =>
  fleet
    .node(id)
    .client.postObservations(Array.from({ length }, () => ({ model, task: 'general', success: true, latency_s: 1 })));

/** With 700 requests at each node, the pair is far above the noisy minimum for decrypting it. */
async function reportEverywhere(requests: number): Promise<void> {
  for (const id of fleet.nodes.keys()) await report(id, 'm', requests);
}

/** Lists the outcomes of the current period first. */
async function readAccount(id: string): Promise<{ outcomes: unknown[]; symptoms: string[] }> {
  const { account, due = [] } = await fleet.status(id);
  return {
    outcomes: [account?.current, ...(account?.periods ?? [])].map((period) => period?.outcomes),
    symptoms: due
      .filter(({ reason }) => SYMPTOMS.includes(reason))
      .map(({ reason, severity }) => `${reason} ${severity}`),
  };
}

async function restart(id: string): Promise<void> {
  await fleet.stopNode(id);
  await fleet.startNodes();
}

/** Also waits until the stores have released the round's rows. */
async function runRound(): Promise<number> {
  const round = await fleet.runRound();
  for (const id of fleet.nodes.keys())
    await eventually(`${id} to release its rows`, async () => (await fleet.status(id)).observations.taken === 0);
  return round;
}

describe('in a running fleet', () => {
  const [member, replaced, absent] = ['router-0', 'router-3', 'router-4'];
  beforeAll(async () => {
    fleet = new Fleet();
    await fleet.start({ options: '--models m,rare' });
  });
  afterAll(() => fleet.close());

  it('has no symptom after a restart in mid-period', async () => {
    await reportEverywhere(900);
    await runRound();
    await reportEverywhere(800);
    await report(member, 'private', 250);
    await restart(member);
    expect(await readAccount(member)).toEqual({
      outcomes: [{ waiting: 800, unlisted: 250 }, { published: 900 }],
      symptoms: [],
    });
    expect((await fleet.status(member)).due?.map(({ reason }) => reason)).not.toContain('gateway_silent');
  });

  it('omits requests from before a restart from the outcomes of reports', async () => {
    await report(member, 'private', 30);
    await report(member, 'rare', 25);
    const { reports } = await fleet.status(member);
    expect(reports?.outcomes).toEqual({ counted: 25, omitted: { unlisted: 30 }, skipped: 0, rejected: 0 });
  });

  it('distinguishes published, carried and unlisted requests after a restart', async () => {
    await fleet.stopNode(absent);
    await runRound();
    await fleet.stopNode(member);
    await fleet.startNode(member);
    const outcomes = [{}, { published: 800, carried: 25, unlisted: 280 }, { published: 900 }];
    expect(await readAccount(member)).toEqual({ outcomes, symptoms: [] });
  });

  it('reports a missed round until the next one includes the node', async () => {
    await fleet.startNodes();
    await eventually('the missed result', async () => (await fleet.status(absent)).account?.periods[0].round === 2);
    const earlier = [{ missed_round: 800 }, { published: 900 }];
    expect(await readAccount(absent)).toEqual({ outcomes: [{}, ...earlier], symptoms: ['requests_lost due'] });
    expect((await fetch(`${fleet.node(absent).url}/readyz`)).status).toBe(200);
    await reportEverywhere(750);
    await runRound();
    expect(await readAccount(absent)).toEqual({ outcomes: [{}, { published: 750 }, ...earlier], symptoms: [] });
  });

  it('reports an aborted round', async () => {
    await reportEverywhere(1400);
    const round = await fleet.startRound();
    for (const id of [replaced, absent]) await fleet.stopNode(id);
    await round.finish([...fleet.nodes.values()].map(({ client }) => client));
    await fleet.waitUntilSettled(member, round.number);
    expect((await readAccount(member)).symptoms).toEqual(['rounds_failing note']);
  });

  it("attributes a loss to the period that another member's new disk restarted", async () => {
    rmSync(fleet.at(replaced, 'data'), { recursive: true });
    writeFileSync(getLedgerMarkerPath(fleet.at(replaced, 'identity.key')), '0.1');
    await fleet.startNode(replaced);
    await fleet.waitForNodes();
    await reportEverywhere(700);
    // A restored node rejects the rounds within the tolerance for clocks.
    fleet.clock.advanceTo(Date.now() + fleet.directory.policy().clock_tolerance_ms);
    await fleet.waitForNodes();
    await runRound();
    const { outcomes, symptoms } = await readAccount(member);
    expect(outcomes.slice(0, 3)).toEqual([{}, { published: 700 }, { period_restarted: 1400 }]);
    expect(symptoms).toEqual(['requests_lost due']);
    expect(await readAccount(replaced)).toEqual({ outcomes: [{}, { published: 700 }], symptoms: [] });
  });
});

describe('when a certified node starts an hour after the others', () => {
  afterAll(() => fleet.close());

  it("shows the fleet's time for the round, and expects to skip it", async () => {
    fleet = new Fleet();
    const [late, ...founders] = [...fleet.ids].reverse();
    await fleet.initialise({
      policy: `--owners several --nodes ${fleet.ids.join()}`,
      options: '--models m',
      isScheduled: true,
    });
    await fleet.startCoordinator();
    await fleet.enrol();
    for (const id of founders) await fleet.startNode(id);
    await fleet.waitForNodes();
    const fetchDueTime = async () => (await fleet.client.catalogue(fleet.cluster))?.first_round_at_ms ?? NaN;
    const dueMs = await fetchDueTime();
    fleet.clock.advanceTo(Date.now() + 3_600_000);
    // After the jump, the coordinator has no schedule until the founders have polled again.
    await eventually('the founders to poll', async () => (await fetchDueTime()) === dueMs);
    await fleet.startNodes();
    await report(late, 'm', 30);
    const dueAt = new Date(dueMs).toISOString();
    await eventually('the time of the round', async () => (await fleet.status(late)).results?.next_at === dueAt);
    expect((await fleet.status(late)).account?.current.summary).toContain('expects to skip the next round');
  });
});
