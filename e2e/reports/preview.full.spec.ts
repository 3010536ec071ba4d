/** Sends six logs through `secagg preview` and through a real fleet, whose clock moves a day for each day of the logs. */
import { writeFileSync } from 'node:fs';
import { type PublishedSignal } from '@secagg/client';
import { formatLog, type GeneratedCall, generateCalls } from '@secagg/sandbox/generated-log';
import { findEntry, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Preview, type PreviewedPair } from '../../apps/cli/src/preview/report';
import { Fleet } from '../support/fleet';

jest.setTimeout(600_000);

const DAYS = 2;
const fleet = new Fleet(['berlin', 'lagos', 'lima', 'osaka', 'oslo', 'perth']);
/** The first router exceeds the limits on requests and scores. Only two routers use the model `private`, and only one scores `large:code`. */
const logs = [9000, 5000, 4000, 3000, 3000, 3000].map((calls, router): GeneratedCall[] =>
  [
    ...generateCalls({
      seed: router + 1,
      calls: DAYS * calls,
      days: DAYS,
      models: router < 2 ? { small: 0.55, large: 0.3, private: 0.15 } : { small: 0.6, large: 0.4 },
      tasks: { chat: 0.62, code: 0.37, rare: 0.01 },
      scoredShare: 0.3,
    }),
  ].map((call) =>
    router > 0 && call.model === 'large' && call.task === 'code' ? { ...call, quality: undefined } : call,
  ),
);
const BUSY = ['large:chat', 'large:code', 'small:chat', 'small:code'];
let preview: Preview;
let real: PublishedSignal;

beforeAll(async () => {
  const paths = fleet.ids.map((id) => fleet.at(`${id}.csv`));
  for (const [router, path] of paths.entries()) writeFileSync(path, [...formatLog(logs[router])].join(''));
  // The preview would predict second attempts, which need weeks of rounds.
  preview = (await fleet.operate(`preview --carry off --nodes ${fleet.ids.join()}`, ...paths)) as unknown as Preview;

  await fleet.start({ policy: preview.command.split(' my-fleet ')[1] });
  const endMs = Date.parse(String(preview.end));
  for (let daysAgo = DAYS - 1; daysAgo >= 0; daysAgo--) {
    for (const [router, id] of fleet.ids.entries()) {
      const calls = logs[router].filter(
        ({ timestamp }) => Math.floor((endMs - Date.parse(timestamp)) / DAY_MS) === daysAgo,
      );
      await fleet
        .node(id)
        .client.postObservations(calls.map(({ timestamp: _timestamp, ...observation }) => observation));
    }
    await fleet.runRound();
  }
  real = (await fleet.operate(
    `round result ${fleet.url} --cluster ${fleet.cluster} --rounds ${DAYS}`,
  )) as unknown as PublishedSignal;
});
afterAll(() => fleet.close());

const findPair = (key: string): PreviewedPair => preview.pairs.find((pair) => pair.key === key) as PreviewedPair;

/** Returns the width of each busy pair's interval in the preview, divided by its width in the real result. */
const compareWidths = (quantity: DisplayedQuantity): number[] =>
  BUSY.map((key) => {
    const [previewed, published] = [findPair(key).values[quantity]?.published, readDisplayedValue(real, key, quantity)];
    return (Number(previewed?.high) - Number(previewed?.low)) / (Number(published?.high) - Number(published?.low));
  });

it('pools the same number of rounds', () => expect([preview.rounds, real.pooled?.rounds.length]).toEqual([DAYS, DAYS]));

it('publishes the same pairs', () => {
  expect(preview.pairs.filter((pair) => pair.is_published).map(({ key }) => key)).toEqual(BUSY);
  expect(preview.pairs.map(({ key }) => key).filter((key) => findEntry(real, key))).toEqual(BUSY);
});

it('gives the same reason for a pair of two routers', () => {
  expect(findPair('private:chat').missing).toMatchObject([{ reason: 'few_routers' }]);
  expect(real.withheld).toContainEqual({ key: 'private:chat', reason: 'few_routers' });
});

it('leaves the quality of a lone scorer encrypted', () => {
  expect(findPair('large:code').missing).toMatchObject([{ measure: 'quality', reason: 'few_suppliers' }]);
  expect(real.withheld).toContainEqual({ key: 'large:code', measure: 'quality_score', reason: 'few_suppliers' });
});

it('counts the same requests', () => {
  const counts = BUSY.map((key) => readDisplayedValue(real, key, 'total_samples')!);
  const counted = counts.reduce((sum, { value }) => sum + value, 0);
  expect(preview.requests.counted).toBeLessThan(preview.requests.reached - 1000);
  expect(Math.abs(counted - preview.requests.counted)).toBeLessThan(
    6 * Math.hypot(...counts.map(({ error }) => error!)),
  );
});

it('has the same noise', () =>
  expect(compareWidths('total_samples')).toEqual(BUSY.map(() => expect.closeTo(1, 2) as number)));

const isClose = (ratio: number): boolean => Math.abs(ratio - 1) < 0.1;

it('has intervals of success within a tenth of the real ones', () =>
  expect(compareWidths('success_rate').map(isClose)).toEqual([true, true, true, true]));

it('has intervals of each published quality within a tenth too', () =>
  expect(compareWidths('quality_score').map(isClose)).toEqual([true, false, true, true]));

// The noise selects a histogram's knots, so these widths sometimes differ between two real fleets too. Those of the
// mean latency and the 95th percentile, which depend on the sparse knots, often do.
it.each(['latency_p50', 'cost_efficiency', 'speed_p50'] as const)(
  'usually has intervals of %s within a tenth too',
  (quantity) => expect(compareWidths(quantity).filter(isClose).length).toBeGreaterThanOrEqual(BUSY.length / 2),
);
