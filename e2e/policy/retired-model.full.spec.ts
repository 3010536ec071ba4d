/** Follows a gateway whose only model has been retired, from its node's status to the shipped alert rules. */
import { writeFileSync } from 'node:fs';
import { needsProgram } from '@secagg/test-support/platform';
import { eventually } from '@secagg/test-support/wait';
import { MonitoredFleet } from '../alerts/support/monitored-fleet';
import { MINUTE_MS, Recording } from '../alerts/support/recording';

jest.setTimeout(300_000);

const NODE = 'router-0';
const SUCCESSOR = 'secret-successor';

needsProgram(describe, 'promtool')('when a gateway reports only the successor of a listed model', () => {
  let fleet: MonitoredFleet;

  async function restartNode(aliases: Record<string, string>): Promise<void> {
    await fleet.stopNode(NODE);
    const file = fleet.at('aliases.json');
    writeFileSync(file, JSON.stringify({ models: aliases }));
    await fleet.startNode(NODE, { SECAGG_ALIASES_FILE: file, ...(await fleet.addTarget(NODE)) });
    await eventually('the catalogue', async () => Boolean((await fleet.status(NODE)).names?.catalogue));
  }

  async function report(model: string, length: number): Promise<void> {
    const call = { model, task: 'chat', success: true, latency_s: 1 };
    await fleet.node(NODE).client.postObservations(Array.from({ length }, () => call));
  }

  /** Checks the node's problems, and the alerts that fire if its present state lasts for an hour. */
  async function expectState(problems: readonly string[], alerts: readonly string[]): Promise<void> {
    const { due = [] } = await fleet.status(NODE);
    expect(due.filter(({ severity }) => severity !== 'note').map(({ reason }) => reason)).toEqual(problems);
    const recording = new Recording(fleet.at('replay.json'));
    const scrapes = new Map([[NODE, await fleet.scrape(NODE)]]);
    for (const minutes of [0, 60]) recording.add(fleet.clock.nowMs + minutes * MINUTE_MS, scrapes);
    await recording.expectAlerts(alerts, `instance="${NODE}"`);
  }

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    await fleet.start({ options: '--models m,qwen-2.5 --tasks chat' });
    for (const id of fleet.ids) await fleet.observe(id, 300);
    await fleet.runRound();
    await restartNode({});
    await report(SUCCESSOR, 300);
    for (const id of fleet.ids.slice(1)) await fleet.observe(id, 300);
    await fleet.runRound();
    await report(SUCCESSOR, 300);
  });
  afterAll(() => fleet.close());

  it('raises only the general alert', () => expectState(['names_stopped_matching'], ['SecaggNodeUnwell']));

  it('advises the member what to request from the operator', async () => {
    const problem = (await fleet.status(NODE)).due?.find(({ reason }) => reason === 'names_stopped_matching');
    expect(problem?.action).toMatch(new RegExp(`ask .*operator.*secagg cluster add-model ${SUCCESSOR}`));
  });

  it("keeps the name out of the metrics and the coordinator's overview", async () => {
    const metrics = [...(await fleet.scrape(NODE)).keys()];
    expect(metrics).toContain('router_node_well');
    expect(JSON.stringify([metrics, await fleet.client.overview()])).not.toContain(SUCCESSOR);
  });

  it('raises no alert after an alias from the name to itself', async () => {
    await restartNode({ [SUCCESSOR]: SUCCESSOR });
    await expectState([], []);
  });

  it('still reports a misspelled name after that alias', async () => {
    await report('qwen25', 5);
    await expectState(['names_unlisted'], ['SecaggObservationsLost']);
  });
});
