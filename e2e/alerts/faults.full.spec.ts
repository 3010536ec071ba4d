/** Causes the fault of each page in a real fleet. SecaggStoreUnwritable has its own spec. */
import { needsProgram } from '@secagg/test-support/platform';
import { FAULT_MINUTES, MonitoredFleet } from './support/monitored-fleet';

jest.setTimeout(600_000);

needsProgram(describe, 'promtool')('a monitored fleet', () => {
  let fleet: MonitoredFleet;

  beforeEach(() => {
    fleet = new MonitoredFleet();
  });
  afterEach(() => fleet.close());

  it('pages only for the coordinator if it stops', async () => {
    await fleet.startHealthy();
    await fleet.coordinator?.stop();
    await fleet.waitForSample('router-0', 'router_node_well', 0);
    await fleet.pass(FAULT_MINUTES, { canPoll: false });
    await fleet.recording.expectPages(['SecaggCoordinatorDown']);
    await expect(fleet.secagg('status')).rejects.toThrow('unavailable');
    // The node is not well, but a specific alert already gives the reason.
    await fleet.recording.expectAlerts(['SecaggNotReady coordinator_unreachable'], 'instance="router-0"');
  });

  it('raises tickets, and no page, if one committee member stops', async () => {
    await fleet.startHealthy();
    const [member] = await fleet.listMembers();
    await fleet.stopNode(member);
    await fleet.pass(80, { stepMinutes: 5 });
    const reasons = (await fleet.client.overview()).due.map(({ reason }) => reason);
    expect(reasons).toContainEqual(expect.stringMatching(/^(members_silent|seat_empty)$/));
    await fleet.recording.expectAlerts(['SecaggCommitteeMemberAway', 'SecaggInstanceDown']);
  });

  it('pages for the committee if most of its members stop', async () => {
    await fleet.startHealthy();
    for (const id of (await fleet.listMembers()).slice(1)) await fleet.stopNode(id);
    await fleet.pass(FAULT_MINUTES);
    await fleet.recording.expectPages(['SecaggCommitteeBelowQuorum', 'SecaggResultsBlocked']);
  });

  it('pages only for the result if too few routers remain', async () => {
    await fleet.startHealthy();
    const { committee } = await fleet.client.overview();
    const quorum = (await fleet.listMembers()).slice(0, committee.to_decide);
    for (const id of fleet.ids) if (!quorum.includes(id)) await fleet.stopNode(id);
    await fleet.pass(FAULT_MINUTES);
    await fleet.recording.expectPages(['SecaggResultsBlocked']);
  });

  it('pages before and after its freshness statement expires', async () => {
    await fleet.startHealthy({ options: '--freshness-hours 3 --freshness-grace-hours 0' });
    await fleet.pass(50, { stepMinutes: 25 });
    await fleet.recording.expectPages([]);
    await fleet.pass(50, { stepMinutes: 25 });
    await fleet.recording.expectPages(['SecaggStopsWithinHours']);
    await fleet.pass(300, { stepMinutes: 100 });
    await fleet.waitForSample(
      'coordinator',
      `secure_agg_round_waits_for{cluster="${fleet.cluster}",reason="documents"}`,
      1,
    );
    await fleet.pass(FAULT_MINUTES);
    await fleet.recording.expectPages([
      'SecaggStopsWithinHours',
      'SecaggResultsBlocked',
      'SecaggRoundsStopped documents',
    ]);
  });

  it('raises the general ticket for a node that rejects its reports', async () => {
    await fleet.startHealthy();
    const invalid = Array.from({ length: 200 }, () => ({ model: 'm', task: 'chat', success: true, latency_s: -1 }));
    for (let minutes = 0; minutes < FAULT_MINUTES; minutes += 5) {
      await fleet.node('router-0').client.postObservations(invalid);
      await fleet.pass(5);
    }
    await fleet.recording.expectAlerts(['SecaggNodeUnwell'], 'instance="router-0"');
    await fleet.recording.expectAlerts([], 'instance!="router-0"');
  });
});
