import { type OptionalValue } from '@secagg/gateway-formats/rows';
import { countValues, DEFAULT_BOUNDS, getBounds } from '@secagg/gateway-formats/value-counts';
import { createMetrics } from '@secagg/metrics';
import { type RewardObservation } from '@secagg/schema';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { ValueLog } from './values';

const row = (change: Partial<RewardObservation> = {}, dropped: OptionalValue[] = []) => ({
  observation: { model: 'm', task: 't', success: true, latency_s: 1, ...change },
  dropped,
});
const rows = (count: number, change: Partial<RewardObservation> = {}) =>
  Array.from({ length: count }, () => row(change));
const layout = {
  keys: ['m:t'],
  fields: defaultFields({ latencyBoundSeconds: 10, cost: true, costBoundUsdPerToken: 1e-5 }),
};

describe('bounds', () => {
  it('come from the layout, or from the default layout until then', () => {
    expect(getBounds({ fields: defaultFields({ cost: true }) })).toEqual({
      latency_s: expect.closeTo(DEFAULT_BOUNDS.latency_s, 3),
      cost_usd: expect.closeTo(DEFAULT_BOUNDS.cost_usd as number, 9),
    });
    expect(getBounds(layout).latency_s).toBeCloseTo(10, 3);
    expect(getBounds({ fields: defaultFields({}) }).cost_usd).toBeUndefined();
  });
});

describe('values', () => {
  it('are counted by field and key if clipped or dropped', () => {
    const notes = countValues(
      [
        row(),
        row({ latency_s: 1500 }),
        row({ task: 'u', latency_s: 61 }),
        row({ cost_usd: 1, tokens: 10 }),
        row({ cost_usd: 0.000001, tokens: 10 }),
        row({ cost_usd: 1 }),
        row({ cost_usd: 1, tokens: 0 }),
        row({}, ['tokens', 'quality']),
      ],
      DEFAULT_BOUNDS,
    );
    expect(notes).toEqual({
      clipped: { latency_s: { 'm:t': 1, 'm:u': 1 }, cost_usd: { 'm:t': 1 } },
      dropped: { cost_usd: { 'm:t': 2 }, tokens: { 'm:t': 1 }, quality: { 'm:t': 1 } },
      bounded: { latency_s: 8, cost_usd: 2 },
      successes: [{ model: 'm', priced: 2, unpriced: 6 }],
      sums: expect.arrayContaining([{ field: 'latency_s', key: 'm:u', count: 1, sum: 61, excess: 1 }]),
    });
  });

  it('are not clipped at their bound or if not collected', () => {
    expect(
      countValues([row({ latency_s: 60, cost_usd: 1, tokens: 1 })], { ...DEFAULT_BOUNDS, cost_usd: undefined }).clipped,
    ).toEqual({});
  });
});

describe('the value log', () => {
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const log = { warn: jest.fn(), info: jest.fn() };
  let values: ValueLog;
  const add = (...given: ReturnType<typeof row>[]) => values.add(countValues(given, values.bounds));
  beforeEach(() => {
    jest.clearAllMocks();
    values = new ValueLog(metrics, log);
  });

  it('exposes counts with only catalogue keys as labels, and no values', async () => {
    values.learn(layout);
    add(row({ latency_s: 1234 }), row({ task: 'other', latency_s: 1234 }), row({ cost_usd: 2 }));
    add(row({ latency_s: 1234 }));
    expect(values.status()).toMatchObject({
      bounds_known: true,
      clipped: { latency_s: { 'm:t': 2, 'm:other': 1 } },
      dropped: { cost_usd: { 'm:t': 1 } },
    });
    const text = await metrics.exposition();
    expect(text).toContain('router_values_clipped_total{field="latency_s",key="m:t"} 2');
    expect(text).toContain('router_values_clipped_total{field="latency_s",key="unlisted"} 1');
    expect(text).toContain('router_values_dropped_total{field="cost_usd",key="m:t"} 1');
    expect(`${text}${JSON.stringify(values.status())}`).not.toMatch(/1234|other".*key=/);
  });

  it('warns about a suspected wrong unit until the values recover', () => {
    expect(add(...rows(2, { latency_s: 1500 }))).toEqual([]);
    expect(add(row({ latency_s: 1500 }))).toEqual([expect.stringMatching(/^latency_s: 100% .* 60 s .*milliseconds/)]);
    expect(add(row({ latency_s: 900 }))).toHaveLength(1);
    expect(add(row())).toEqual([]);
    expect(values.status().warnings).toHaveLength(1);
    expect(log.warn.mock.calls).toEqual([[{ field: 'latency_s', bound: 60 }, expect.any(String)]]);
    add(...rows(100));
    expect(values.status().warnings).toEqual([]);
    expect(log.info).toHaveBeenCalledTimes(1);
  });

  it('warns about costs but not about a few slow requests', () => {
    values.learn(layout);
    expect(add(...rows(50, { cost_usd: 300, tokens: 100 }))).toEqual([expect.stringMatching(/^cost_usd: .*cents/)]);
    expect(add(...rows(95), ...rows(5, { latency_s: 70 }))).toEqual([]);
    expect(log.warn).toHaveBeenCalledTimes(1);
  });

  describe('when one request in a hundred exceeds the bound', () => {
    const report = (latency_s: number, task = 't'): string[] => {
      values.learn(layout);
      add(...rows(99, { task }), row({ task, latency_s }), ...rows(5000, { task: 'busy' }));
      return values.describeClippedMeans();
    };

    it("warns if the pair's mean falls by more than 5%", () => {
      expect(report(17)).toEqual([expect.stringMatching(/^latency_s: .* 10 s .* 6% for "m:t"$/)]);
    });

    it('does not warn about a smaller change', () => {
      expect(report(15)).toEqual([]);
    });

    it('does not warn about a pair outside the catalogue', () => {
      expect(report(300, 'other')).toEqual([]);
    });

    it('stops warning after the bound is raised', () => {
      report(50);
      values.learn({ ...layout, fields: defaultFields() });
      expect(values.describeClippedMeans()).toEqual([]);
    });

    it('stops warning after the values recover', () => {
      report(Number.MAX_VALUE);
      add(...rows(10_000));
      expect(values.describeClippedMeans()).toEqual([]);
    });
  });

  it('limits the number of tracked keys', () => {
    add(...Array.from({ length: 1500 }, (_, i) => row({ task: `t${i}`, latency_s: 100 })));
    const { clipped } = values.status();
    expect(Object.keys(clipped.latency_s ?? {})).toHaveLength(1001);
    expect(clipped.latency_s?.['(other keys)']).toBe(500);
  });
});

it.each([
  [['success', 'latency'], 4096],
  [['success'], Number.MAX_SAFE_INTEGER],
])('has a finite latency bound for the measures %j', (measures, bound) => {
  expect(getBounds({ fields: buildSignedFields(createSignedLayout({ measures })) }).latency_s).toBe(bound);
});
