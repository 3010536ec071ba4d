import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { useTestFolder } from '../../../../test/support/test-directory';
import { RowAdder } from '../../../worker/ingest/row-adder';
import { type ObservationTables, openObservationTables } from '../observation-tables';
import { countRetainedRows, getSampleLimits } from './sample-limits';

const directory = useTestFolder();

it.each([
  [undefined, 50_000, 66_667],
  [undefined, 100_000, 133_334],
  [60_000, 50_000, 50_000],
  [1000, 50_000, 950],
])('a capacity of %s with rounds of %i retains %i rows', (maxObservations, maxRequestsPerRound, retained) => {
  expect(countRetainedRows(getSampleLimits({ maxObservations, maxRequestsPerRound }))).toBe(retained);
});

describe.each([true, false])('when an eviction takes several commits (signed pairs: %s)', (isSigned) => {
  const limits = { maxObservations: 6600, maxRequestsPerRound: 100 };
  const RETAINED = 4400;
  const observation = { model: 'label', task: 'general', success: true, latency_s: 1 };
  let tables: ObservationTables;
  let adder: RowAdder;
  let draws: number[];

  function draw(): number {
    draws.push((draws.length * 6181) % 10_007);
    return draws[draws.length - 1];
  }
  function report(length: number): void {
    const row = { kind: 'observation', observation, servedModel: 'm' } as const;
    tables.transaction(() => adder.add(Array.from({ length }, () => row)));
  }
  function expectLowestDraws(): void {
    const waiting = tables.observations.waiting.listDraws();
    const usable = tables.buckets.divide(waiting, RETAINED).retained;
    expect(
      Int32Array.from(usable, (row) => row.draw)
        .sort()
        .join(),
    ).toBe(Int32Array.from(draws).sort().slice(0, RETAINED).join());
    expect(waiting.length + tables.discards.omitted).toBe(draws.length);
    expect(tables.observations.served.countWaiting()).toMatchObject([
      { servedKey: 'm:general', waiting: waiting.length },
    ]);
  }

  beforeEach(() => {
    draws = [];
    tables = openObservationTables({ dataDir: directory(), hash: (id) => id, draw, ...limits });
    const { pairs } = createSignedLayout({ pairs: { models: ['m'], maxRequests: 100 } });
    if (isSigned) tables.sample.setSignedPairs(pairs);
    adder = new RowAdder(tables, () => 1);
    report(limits.maxObservations);
    report(1);
  });
  afterEach(() => tables.close());

  it('offers a round the lowest draws during and after it', () => {
    expect(tables.sample.size).toBe(RETAINED + 200);
    expectLowestDraws();
    report(0);
    expect(tables.sample.size).toBe(RETAINED);
    report(500);
    expectLowestDraws();
  });

  it('offers the lowest draws if it is interrupted', () => {
    adder.sample.reset();
    report(500);
    expectLowestDraws();
  });

  it('does not count a withdrawn row as evicted', () => {
    const highest = tables.observations.waiting.listDraws().reduce((a, b) => (a.draw > b.draw ? a : b));
    tables.observations.withdraw(highest.id);
    report(0);
    expect(tables.sample.size + tables.discards.omitted).toBe(draws.length - 1);
  });
});
