import { fleetResultMetrics, type ResultPair } from './fleet-result';
import { Instruments } from './instruments';

const createPair = (requests: number, changes = {}): ResultPair => ({
  model: `m${requests}`,
  task: 't',
  requests,
  read: (quantity) => (quantity === 'avg_latency' ? { value: 2, low: 1, high: 3, ...changes } : undefined),
});

async function scrape(...results: ResultPair[][]): Promise<string> {
  const instruments = new Instruments();
  const { fleetResult } = fleetResultMetrics(instruments);
  for (const pairs of results) fleetResult('c', pairs);
  return instruments.registry.metrics();
}

it('exports only the lower bound of a latency with a hidden tail', async () => {
  expect((await scrape([createPair(1, { high: Infinity })])).match(/estimate=.*/g)).toEqual(['estimate="low"} 1']);
});

it('exports both ends of a range and its plain mean, but no value', async () => {
  const samples = (await scrape([createPair(1, { is_range: true })])).match(/estimate=.*/g);
  expect(samples).toEqual(['estimate="low"} 1', 'estimate="high"} 3', 'estimate="unlimited"} 2']);
});

it('removes a value that the next result withholds', async () => {
  expect(await scrape([createPair(1)], [createPair(1, { isWithheld: true })])).not.toContain('estimate=');
});

it('exports the busiest pairs, and counts the others', async () => {
  const text = await scrape(Array.from({ length: 252 }, (_, i) => createPair(i)));
  expect(text.match(/estimate=/g)).toHaveLength(750);
  expect(text).not.toMatch(/"m[01]"/);
  expect(text).toContain('router_fleet_pairs_omitted{cluster="c"} 2');
});

it('exports the length of each span, until a result lacks it', async () => {
  const spans = { scores: { from: '2026-01-01T00:00:00Z', to: '2026-01-08T00:00:00Z', rounds: 7 } };
  const carried = [{ ...createPair(1), spans }];
  expect((await scrape(carried)).match(/of=.*/g)).toEqual(['of="scores"} 604800']);
  expect(await scrape(carried, [createPair(1)])).not.toContain('of=');
});
