/** Tests that only its owner learns that a node supplies all the scores of a pair, has a lower success rate, or is slower. */
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const fleet = new NodeFleet({ preset: 'recommended-exact', routers: 2, committee: { size: 1, threshold: 1 } });
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];
/** The URL, headers and body of every request to the coordinator. */
const messages: string[] = [];
const FINDING = /dominates|40%|scores of|below_fleet|slower_than|clearly lower/;

const read = async (path: string): Promise<string> => (await fetch(`${nodes[0].url}${path}`)).text();
const createRows = (length: number, measures: object = {}) =>
  Array.from({ length }, () => ({ model: 'm1', task: 't1', success: true, latency_s: 2, ...measures }));

beforeAll(async () => {
  coordinator.intercept = (request) => {
    const index = messages.push(`${request.url} ${request.rawHeaders.join(' ')} `) - 1;
    request.on('data', (chunk: Buffer) => (messages[index] += chunk.toString('latin1')));
    return false;
  };
  await coordinator.listen();
  for (const id of ['router-0', 'router-1'])
    nodes.push(await TestNode.start(fleet.environment(id, coordinator.port, { SECAGG_LOG_LEVEL: 'trace' })));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await nodes[0].client.postObservations([...createRows(80, { quality: 1 }), ...createRows(20, { success: false })]);
  await nodes[1].client.postObservations(createRows(900, { latency_s: 8 }));
  await coordinator.publishRound(nodes);
  await eventually('the finding', async () => (await read('/v1/status')).includes('dominates_measure'));
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

it('names the measure and the pair in the status', async () =>
  expect(await read('/v1/status')).toContain('40% or more of the published scores of m1:t1'));

it('names the model with a lower success rate, without its values', async () => {
  const { below_fleet: models, due = [] } = await nodes[0].client.status();
  expect(models).toEqual([{ model: 'm1', measures: ['success_rate'] }]);
  expect(due.find(({ reason }) => reason === 'below_fleet')).toMatchObject({
    severity: 'note',
    detail: expect.stringMatching(/^\D*m1 \(success rate\)$/),
    action: expect.stringContaining('easier prompts'),
  });
  expect((await nodes[1].client.status()).below_fleet).toEqual([]);
});

it('names the slower pair, without a note', async () => {
  const [quicker, slower] = await Promise.all(nodes.map(({ client }) => client.status()));
  expect([quicker.slower_than_fleet, slower.slower_than_fleet]).toEqual([[], [{ model: 'm1', task: 't1' }]]);
  expect(slower.due?.map(({ reason }) => reason)).not.toContain('below_fleet');
});

it('exports both differences as gauges that name the model', async () => {
  const listSamples = async ({ url }: TestNode) =>
    (await scrapeMetrics(url)).split('\n').filter((line) => line[0] !== '#' && FINDING.test(line));
  expect(await Promise.all(nodes.map(listSamples))).toEqual([
    ['router_below_fleet{model="m1",measure="success_rate"} 1'],
    ['router_slower_than_fleet{model="m1",task="t1"} 1'],
  ]);
});

it.each(['/readyz', '/healthz', '/v1/signal', '/v1/signal?rounds=4'])('omits the finding from %s', async (path) =>
  expect(await read(path)).not.toMatch(FINDING),
);

it('omits the finding from the log', () => expect(JSON.stringify(nodes[0].log)).not.toMatch(FINDING));

it('omits the finding from the messages of the next round', async () => {
  await coordinator.publishRound(nodes);
  expect(messages.join('\n')).not.toMatch(FINDING);
  expect(messages.filter((text) => text.includes('/rounds/2/contributions'))).toHaveLength(2);
});
