import { describeSignalTerms } from './signal-declarations';

it.each([
  { signalMeasures: ['latency', 'cost'], signalMaxLatencyS: 60, signalMaxCostUsdPerToken: 0.0001 },
  { signalMeasures: ['quality'] },
  { signalPeriodsDisjoint: true },
  { signalRateDecimals: 2 },
])('requires unrounded means from an owner who declares %j', (settings) => {
  expect(describeSignalTerms(settings)?.[0]).toContain('unrounded');
});
