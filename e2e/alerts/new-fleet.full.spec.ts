/** Checks the alerts and the Grafana dashboard during the first rounds of a fleet whose nodes start at different times. */
import { needsProgram } from '@secagg/test-support/platform';
import { type HeldRound } from '@secagg/testbed/held-round';
import { FAULT_MINUTES, MonitoredFleet } from './support/monitored-fleet';
import { getMetricName, MINUTE_MS, panels, rules } from './support/recording';

jest.setTimeout(600_000);

const REQUESTS = 1000;

const listQueries = (title: string): string[] =>
  panels.find((panel) => panel.title === title)?.targets?.map(({ expr }) => expr.replaceAll('$cluster', '.*')) ?? [];

needsProgram(describe, 'promtool')('a new fleet', () => {
  let fleet: MonitoredFleet;
  let initialSeries: string[];

  const listSeries = async (): Promise<string[]> =>
    (await Promise.all([fleet.scrape('coordinator'), fleet.scrape('router-0')])).flatMap((samples) => [
      ...samples.keys(),
    ]);

  /** Reports requests, and advances the clock until the coordinator announces its next round. */
  async function passPeriod(after: number): Promise<HeldRound> {
    await fleet.pass(15);
    for (const id of fleet.ids) await fleet.observe(id, REQUESTS);
    const dueMs = Date.parse((await fleet.client.overview()).clusters[0].next as string);
    await fleet.pass(Math.floor((dueMs - fleet.clock.nowMs) / MINUTE_MS) - 5, { stepMinutes: 120 });
    fleet.clock.advanceTo(dueMs);
    return fleet.waitForRound(after);
  }

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    await fleet.create();
    for (const id of fleet.ids) {
      await fleet.addNodes([id]);
      initialSeries ??= await listSeries();
      await fleet.observe(id, REQUESTS);
      await fleet.pass(5);
    }
    await fleet.waitForCommittee();
    await fleet.finishRound(await passPeriod(0));
    await fleet.pass(FAULT_MINUTES);
  });
  afterAll(() => fleet.close());

  it('raises no alert, although requests preceded its first period', async () => {
    expect((await fleet.status('router-0')).periods?.expired.missed_period).toBe(REQUESTS);
    await fleet.recording.expectAlerts([]);
  });

  it('has exported every series that needs a rate from the start', async () => {
    const queries = rules + JSON.stringify(panels);
    const counters = new Set([...queries.matchAll(/\b(?:increase|rate)\((\w+)/g)].map(([, name]) => name));
    expect(initialSeries.map(getMetricName)).toEqual(expect.arrayContaining([...counters]));
    // The durations of unsuccessful responses are the documented exception.
    const current = (await listSeries()).filter(
      (series) => counters.has(getMetricName(series)) && !/status="[345]xx"/.test(series),
    );
    expect(current.filter((series) => !initialSeries.includes(series))).toEqual([]);
  });

  it.each([
    ['Median round duration', 1],
    ['Contribution validation time', 2],
  ])('shows "%s" after the first round', (title, jobs) =>
    fleet.recording.expectValue(`count(${listQueries(title)[0]} > 0)`, jobs),
  );

  it('shows an aborted round as one failure', async () => {
    const round = await passPeriod(1);
    // The round reaches its deadline before any node's send slot.
    await round.close();
    expect(await round.waitForOutcome()).toMatchObject({ phase: 'aborted' });
    await fleet.waitForSample('coordinator', `federation_rounds_failed_total{cluster="${fleet.cluster}"}`, 1);
    await fleet.record();
    const [, failed] = listQueries('Rounds published and failed per hour');
    await fleet.recording.expectValue(`round(sum(${failed}))`, 1);
  });
});
