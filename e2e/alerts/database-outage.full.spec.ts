/** Kills a fleet's PostgreSQL server, and replays the scrapes through the shipped alert rules. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { needsProgram } from '@secagg/test-support/platform';
import { MonitoredFleet } from './support/monitored-fleet';

jest.setTimeout(600_000);

const UNWRITABLE = 'secure_agg_not_ready{reason="store_unwritable"}';
/** Exceeds the hour after which SecaggCommitteeMemberAway would fire. */
const OUTAGE_MINUTES = 70;

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the alerts of a database outage');
afterAll(() => server?.stop());

needsProgram(server ? describe : describe.skip, 'promtool')('when PostgreSQL is down', () => {
  let fleet: MonitoredFleet;

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    await fleet.startHealthy({ environment: { DATABASE_URL: server?.createDatabase() ?? '' } });
    server?.kill();
    // The test never calls a readiness probe, so the scrapes alone must detect the outage.
    await fleet.waitForSample('coordinator', UNWRITABLE, 1);
    await fleet.pass(5, { canPoll: false });
    await fleet.pass(OUTAGE_MINUTES, { stepMinutes: 35, canPoll: false });
  });
  afterAll(() => fleet.close());

  it('pages for the store and the blocked result', () =>
    fleet.recording.expectPages(['SecaggStoreUnwritable', 'SecaggResultsBlocked']));

  it('does not blame the committee, although its polls fail', async () => {
    expect(await fleet.read('coordinator', 'federation_committee_answering')).toBe(0);
    await fleet.recording.expectAlerts([], 'alertname=~"SecaggCommittee.*"');
  });

  it('resolves the alert when the database returns', async () => {
    server?.startAgain();
    await fleet.waitForSample('coordinator', UNWRITABLE, 0);
    await fleet.record();
    await fleet.recording.expectValue('count(ALERTS{alertname="SecaggStoreUnwritable"}) or vector(0)', 0);
  });
});
