import { type StoredUsage, USAGE_RETENTION_HOURS, UsageLedger } from './usage-ledger';
import { usageReportSchema } from './usage-schemas';
import { type CandidateEstimate } from './usage-totals';

const HOUR_MS = 3_600_000;
const NOW = Date.parse('2031-03-10T12:30:00Z');

const small = { model: 'small', expected_cost_usd: 0.001, expected_quality: 0.7 };
const large = { model: 'large', expected_cost_usd: 0.01, expected_quality: 0.8 };

function route(
  ledger: UsageLedger,
  ranking: CandidateEstimate[],
  { times = 1, atMs = NOW, defaultModel = 'large' } = {},
) {
  for (let i = 0; i < times; i++) ledger.addDecision({ ranking }, defaultModel, atMs);
  return ledger;
}

async function save(ledger: UsageLedger) {
  const saved: StoredUsage[] = [];
  await ledger.save(async (rows) => void saved.push(...rows));
  return saved;
}

it('accepts a literal with every estimate of a ranking entry', () => {
  const ledger = new UsageLedger();
  ledger.addDecision({ ranking: [{ ...large, expected_quality_sd: 0.04 }] }, 'large', NOW);
  expect(ledger.report('day', NOW).with_default).toBe(1);
});

describe('when three of four requests leave the default model', () => {
  const report = route(route(new UsageLedger(), [small, large], { times: 3 }), [large, small]).report('day', NOW);

  it('matches the published schema', () => {
    expect(usageReportSchema.parse(report)).toEqual(report);
  });

  it('compares the cost with the default model', () => {
    expect(report.cost).toMatchObject({
      requests: 4,
      chosen_usd: expect.closeTo(0.013),
      default_usd: expect.closeTo(0.04),
    });
  });

  it('claims no difference in quality without randomised scores', () => {
    expect(report.quality).toMatchObject({ measured: false, difference_sd: 0.5, default: expect.closeTo(0.8, 6) });
    expect(report.quality?.chosen).toBe(report.quality?.default);
  });
});

it('never counts an unknown price as a saving', () => {
  const report = route(new UsageLedger(), [{ ...small, expected_cost_usd: null }, large]).report('day', NOW);
  expect(report).toMatchObject({ requests: 1, with_default: 1, cost: null });
});

it('compares nothing if the default model is not a candidate', () => {
  const report = route(new UsageLedger(), [small]).report('day', NOW);
  expect(report).toMatchObject({ requests: 1, with_default: 0, cost: null, quality: null });
});

it('assigns requests to the hours and days of each period', () => {
  const ledger = new UsageLedger();
  for (const hours of [0, 23, 24, 24 * 7]) route(ledger, [small, large], { atMs: NOW - hours * HOUR_MS });
  const day = ledger.report('day', NOW);
  expect(day.intervals[0]).toBe('2031-03-09T13:00:00.000Z');
  expect(day.models).toEqual([{ model: 'small', requests: 2, by_interval: [1, ...Array(22).fill(0), 1] }]);
  expect(ledger.report('week', NOW).models[0].by_interval).toEqual([0, 0, 0, 0, 0, 2, 1]);
  expect(ledger.report('month', NOW).requests).toBe(4);
});

it('combines the models beyond the limit without losing requests', () => {
  const ledger = new UsageLedger();
  for (let i = 0; i < 1000; i++) route(ledger, [{ model: `model-${i}` }]);
  const { models, requests } = ledger.report('day', NOW);
  expect([models.length, requests, models[0].model]).toEqual([51, 1000, null]);
});

describe('saving', () => {
  it('adds saved totals to requests that were routed since the restart', async () => {
    const restarted = route(new UsageLedger(), [small, large]);
    restarted.restore(await save(route(new UsageLedger(), [small, large], { times: 2 })));
    expect(restarted.report('day', NOW)).toMatchObject({ requests: 3, cost: { requests: 3 } });
  });

  it('opens the totals that earlier releases stored', () => {
    const body =
      '{"withDefault":2,"costRequests":2,"chosenUsd":0.002,"defaultUsd":0.02,"qualityRequests":2,"chosenQuality":1.4,' +
      '"defaultQuality":1.6,"scoresRequested":1,"scoresReceived":1,"models":[["small",{"requests":2,"chosenSd":0.06,' +
      '"defaultSd":0}],["large",{"requests":0,"chosenSd":0,"defaultSd":0.08}]]}';
    const ledger = new UsageLedger();
    ledger.restore([{ hour: Math.floor(NOW / HOUR_MS), body }]);
    expect(usageReportSchema.parse(ledger.report('day', NOW))).toMatchObject({
      with_default: 2,
      cost: { requests: 2, chosen_usd: 0.002, default_usd: 0.02 },
      quality: { chosen: 0.8, default: 0.8, measured: false },
      scores: { requested: 1, received: 1 },
      models: [{ model: 'small', requests: 2 }],
    });
  });

  it('writes only the hours that changed', async () => {
    const ledger = route(new UsageLedger(), [small], { atMs: NOW - HOUR_MS });
    await save(ledger);
    expect(await save(route(ledger, [small]))).toHaveLength(1);
  });

  it('retries after a failed write', async () => {
    const ledger = route(new UsageLedger(), [small]);
    await expect(ledger.save(() => Promise.reject(new Error('disk full')))).rejects.toThrow('disk full');
    expect(await save(ledger)).toHaveLength(1);
  });

  it('retains a bounded number of hours', async () => {
    const ledger = new UsageLedger();
    for (let hour = 0; hour < 2000; hour++) route(ledger, [small], { atMs: NOW + hour * HOUR_MS });
    expect(await save(ledger)).toHaveLength(USAGE_RETENTION_HOURS + 1);
  });
});
