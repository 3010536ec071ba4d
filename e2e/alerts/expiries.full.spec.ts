/** Lets each signed document of a real fleet decay, for a person who has only one service's metrics or its status. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { needsProgram } from '@secagg/test-support/platform';
import { eventually } from '@secagg/test-support/wait';
import { MonitoredFleet } from './support/monitored-fleet';
import { recordAnHour } from './support/recording';

jest.setTimeout(600_000);

const NODE = 'router-0';
const EXPIRY_ALERTS =
  'alertname=~"SecaggMaintainerStopped|SecaggEndsSoon|SecaggCertificatesDue|SecaggStopsWithinHours"';
const EXPIRY_REASONS = /^(renewals_missing|freshness_\w*ends|ends_soon|certificate_ends)$/;

needsProgram(describe, 'promtool')('a fleet without a maintainer', () => {
  let fleet: MonitoredFleet;

  const record = async (instance: string) =>
    recordAnHour(fleet.at('replay.json'), fleet.clock.nowMs, instance, await fleet.scrape(instance));

  async function expectWarnings(reasons: readonly string[], alerts: readonly string[]): Promise<void> {
    const { due } = await fleet.client.overview();
    expect(due.map(({ reason }) => reason).filter((reason) => EXPIRY_REASONS.test(reason))).toEqual(reasons);
    await (await record('coordinator')).expectAlerts(alerts, EXPIRY_ALERTS);
  }

  const expectEnding = async (instance: string, document: string): Promise<void> =>
    (await record(instance)).expectAlerts(['SecaggEndsSoon'], `document="${document}"`);

  async function signByHand(): Promise<void> {
    await fleet.operate('fleet freshness sign');
    await fleet.operate('fleet publish');
  }

  beforeEach(async () => {
    fleet = new MonitoredFleet();
    await fleet.create();
  });
  afterEach(() => fleet.close());

  it('warns six days, and again two days, before its statement stops rounds', async () => {
    fleet.clock.advance(1.9 * DAY_MS);
    await expectWarnings([], []);
    fleet.clock.advance(0.2 * DAY_MS);
    await expectWarnings(['renewals_missing'], ['SecaggMaintainerStopped']);
    fleet.clock.advance(4 * DAY_MS);
    await expectWarnings(['freshness_ends'], ['SecaggMaintainerStopped', 'SecaggEndsSoon']);
    await fleet.operate('fleet maintain --once');
    await expectWarnings([], []);
  });

  it('warns 14 days before its policy, roster and certificates expire', async () => {
    fleet.clock.advance(350 * DAY_MS);
    await signByHand();
    await expectWarnings([], []);
    fleet.clock.advance(1.1 * DAY_MS);
    await expectWarnings(['ends_soon', 'ends_soon', 'certificate_ends'], ['SecaggEndsSoon', 'SecaggCertificatesDue']);
    for (const document of ['policy', 'roster', 'certificate']) await expectEnding('coordinator', document);
    await fleet.startNode(NODE, await fleet.addTarget(NODE));
    const isWarned = async () => (await fleet.status(NODE)).due?.some(({ reason }) => reason === 'certificate_ends');
    await eventually("the node's warning", async () => (await isWarned()) === true);
    await expectEnding(NODE, 'certificate');
    await fleet.operate('fleet maintain --once');
    await expectWarnings([], []);
  });

  it("warns the operator in the last quarter of another party's certificate", async () => {
    await fleet.operate('fleet issue deputy --roles operator --days 6');
    await fleet.operate('fleet roster');
    fleet.clock.advance(4.4 * DAY_MS);
    await signByHand();
    await expectWarnings([], []);
    fleet.clock.advance(0.2 * DAY_MS);
    await expectWarnings(['certificate_ends'], ['SecaggCertificatesDue']);
  });

  it('warns 14 days before its online key expires', async () => {
    await fleet.operate('fleet freshness lend');
    fleet.clock.advance(75.5 * DAY_MS);
    await fleet.operate(`fleet freshness renew ${fleet.url}`);
    await expectWarnings([], []);
    fleet.clock.advance(DAY_MS);
    await expectWarnings(['freshness_key_ends'], ['SecaggEndsSoon']);
    await expectEnding('coordinator', 'freshness_key');
    await fleet.operate('fleet freshness lend');
    await fleet.operate(`fleet freshness renew ${fleet.url}`);
    await expectWarnings([], []);
  });
});
