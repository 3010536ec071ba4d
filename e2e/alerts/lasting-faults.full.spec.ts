/** Leaves a fault in a real fleet for over a year, and checks that its operator and a member stay alerted throughout. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { needsProgram } from '@secagg/test-support/platform';
import { MonitoredFleet } from './support/monitored-fleet';
import { Recording } from './support/recording';

jest.setTimeout(600_000);

const STEP_MINUTES = 360;
/** The days on which the services are scraped. They pass the expiry of the epoch, the statement and every document. */
const DAYS = [1, 2, 3, 5, 8, 9, 15, 31, 60, 91, 200, 360, 366, 400];
const MEMBER = 'instance="router-0"';

needsProgram(describe, 'promtool')('a fleet that is left alone for 400 days', () => {
  let fleet: MonitoredFleet;

  async function leaveAlone(): Promise<void> {
    const startMs = fleet.clock.nowMs;
    await fleet.record();
    for (const day of DAYS) {
      fleet.clock.advanceTo(startMs + day * DAY_MS);
      await fleet.record();
    }
  }

  beforeEach(async () => {
    fleet = new MonitoredFleet();
    fleet.recording = new Recording(fleet.at('replay.json'), STEP_MINUTES);
    await fleet.startHealthy();
  });
  afterEach(() => fleet.close());

  it('keeps alerting if its coordinator has stopped', async () => {
    await fleet.coordinator?.stop();
    await fleet.waitForSample('router-0', 'router_node_well', 0);
    await leaveAlone();
    await fleet.recording.expectFiringSince({
      'alertname="SecaggCoordinatorDown"': 2 * DAY_MS,
      [MEMBER]: 2 * DAY_MS,
    });
  });

  it('keeps alerting if its other nodes have stopped', async () => {
    for (const id of fleet.ids.slice(1)) await fleet.stopNode(id);
    await leaveAlone();
    await fleet.recording.expectFiringSince({
      'alertname="SecaggResultsBlocked"': 2 * DAY_MS,
      'alertname="SecaggInstanceDown",instance="router-1"': 2 * DAY_MS,
      [MEMBER]: 3 * DAY_MS,
    });
  });

  it('keeps alerting if its maintainer has stopped', async () => {
    await leaveAlone();
    await fleet.recording.expectFiringSince({
      'alertname="SecaggMaintainerStopped"': 4 * DAY_MS,
      'alertname="SecaggStopsWithinHours"': 10 * DAY_MS,
      'alertname="SecaggResultsBlocked"': 10 * DAY_MS,
      [`alertname="SecaggEndsSoon",${MEMBER}`]: 10 * DAY_MS,
    });
  });
});
