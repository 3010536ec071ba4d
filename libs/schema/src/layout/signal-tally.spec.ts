import { addTotals, type SignalTotals } from '../signal/totals';
import { findScales } from './encode-totals';
import { buildSignedFields, createSignedLayout } from './signed-layout';
import { reportTally } from './signal-report';
import { SignalTally } from './signal-tally';

const LAYOUT = {
  keys: ['a:t', 'b:t'],
  fields: buildSignedFields(createSignedLayout({ input: 'signals' })),
  max_requests_per_router: 150,
};
const createExact = (key: string, samples: number): SignalTotals => ({
  pairs: { [key]: { requests: samples, samples } },
  bounds: {},
});
const createRounded = (bound: number): SignalTotals => ({
  pairs: { 'b:t': { requests: 120, rounded_samples: 120 } },
  bounds: { rounded: bound },
});
const SIGNALS = [
  createExact('a:t', 100),
  createExact('x:t', 5),
  createExact('a:t', 1),
  createRounded(1),
  createExact('x:t', 5),
  createExact('a:t', 60),
  // This bound lowers the weight of the earlier rounded signal.
  createRounded(50),
];

it.each([
  ['router', LAYOUT],
  ['pair', { ...LAYOUT, max_requests_per_pair: 100 }],
])('reports each signal like the sum, with a limit per %s', (_, layout) => {
  const tally = new SignalTally(layout);
  for (const [i, signal] of SIGNALS.entries()) {
    const sum = addTotals(SIGNALS.slice(0, i + 1));
    expect(reportTally(tally.add(signal))).toEqual(reportTally(new SignalTally(layout).add(sum)));
  }
});

it('limits each pair at the weight that a round gives it', () => {
  const tally = new SignalTally({ ...LAYOUT, max_requests_per_pair: 100 });
  for (const signal of SIGNALS) tally.add(signal);
  const { rounded } = findScales(LAYOUT, createRounded(50));
  expect(tally.scales.counted).toBeCloseTo(100 + 240 * rounded);
  expect(tally).toMatchObject({ cappedKeys: ['a:t'], unlistedKeys: ['x:t'], unlistedRequests: 10 });
});
