import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import * as fc from 'fast-check';
import { useTestFolder } from '../../../../test/support/test-directory';
import { acceptSignal } from '../../../worker/signals/accept-signal';
import { describeSignals } from '../../../worker/signals/describe-signals';
import { type ObservationTables, openObservationTables } from '../observation-tables';

const CLUSTER = 'ab'.repeat(16);
const START_MS = Date.UTC(2026, 0, 1);
const RULES = { aliases: createAliases(NO_ALIASES), severalSenders: true };
const TERMS = { minMs: HOUR_MS, layout: createSignedLayout({ input: 'signals', measures: ['success'] }) };
const directory = useTestFolder();
let nowMs: number;

function useStore(test: (tables: ObservationTables) => void): void {
  nowMs = START_MS;
  const dataDir = mkdtempSync(join(directory(), 'store-'));
  const tables = openObservationTables({ dataDir, cluster: CLUSTER, hash: String, now: () => nowMs });
  try {
    tables.periods.setTerms(TERMS);
    test(tables);
  } finally {
    tables.close();
  }
}

it('reads as many rows for the hundredth waiting signal as for the fifth', () => {
  useStore((tables) => {
    const open = jest.spyOn(tables.shared.seal, 'open');
    const reads = Array.from({ length: 100 }, () => {
      open.mockClear();
      const header = { schema_version: 1, aggregation_round: 1, participant_count: 1, cluster_hash: CLUSTER };
      const timestamp = new Date((nowMs += 120_000)).toISOString();
      const reward_signals = { 'm:t': { success_rate: 1, avg_latency: 1, total_samples: 10 } };
      acceptSignal(
        tables,
        { body: Buffer.from(JSON.stringify({ ...header, timestamp, reward_signals })) },
        RULES,
        nowMs,
      );
      describeSignals(tables, undefined, nowMs);
      tables.localSignal.listBatches(null, [START_MS + HOUR_MS]);
      return open.mock.calls.filter(([, table]) => table === 'local_signal').length;
    });
    expect(reads[99]).toBe(reads[4]);
    expect(reads[99]).toBeGreaterThan(0);
    expect(describeSignals(tables, undefined, nowMs)?.requests).toBe(1000);
  });
});

describe('the summary', () => {
  type Table = ObservationTables['localSignal'];
  const add = (table: Table, stepMs: number): void => {
    nowMs += stepMs;
    const pairs = { [`m:${(nowMs / 1000) % 7}`]: { requests: 1 } };
    table.add({ pairs, bounds: {}, endMs: nowMs });
  };
  const CHANGES = {
    addToNewRow: (table: Table) => add(table, 120_000),
    addToLastRow: (table: Table) => add(table, 1000),
    addManyPairs: (table: Table) => {
      const pairs = Object.fromEntries(Array.from({ length: 9 }, (_, i) => [`m:${i}`, { requests: 1 }]));
      table.add({ pairs, bounds: {}, endMs: nowMs });
    },
    addAfterClockWasSetBack: (table: Table) => add(table, -300_000),
    claim: (table: Table) => table.takeAll('c/1'),
    requeue: (table: Table) => table.requeue('c/1'),
    rename: (table: Table) => table.rename((key) => key.replace('1', '2')),
    expire: (table: Table) => table.dropExpired(START_MS + 168 * HOUR_MS + 300_000),
  };
  class RunningSum {
    totals = addTotals([]);
    add(totals: SignalTotals): void {
      this.totals = addTotals([this.totals, totals]);
    }
  }
  const name = fc.oneof(
    fc.constant('addToNewRow' as const),
    fc.constantFrom(...(Object.keys(CHANGES) as (keyof typeof CHANGES)[])),
  );

  it('matches the stored rows after any changes and rollbacks', async () => {
    const steps = fc.array(fc.tuple(name, fc.nat(4)), { minLength: 20, maxLength: 30 });
    const property = fc.property(steps, (changes) =>
      useStore(({ localSignal, transaction }) => {
        const boundaryMs = START_MS + 400_000;
        const read = () => ({
          totals: localSignal.sumWaiting(),
          early: localSignal
            .listBatches(null, [boundaryMs])
            .filter(({ arrivedAtMs = 0 }) => arrivedAtMs < boundaryMs)
            .flatMap(({ pairs }) => Object.values(pairs))
            .reduce((sum, { requests = 0 }) => sum + requests, 0),
        });
        for (const [change, fate] of changes) {
          const run = (): void =>
            transaction(() => {
              CHANGES[change](localSignal);
              if (fate > 0) return;
              read();
              throw new Error('rolled back');
            });
          if (fate === 0) expect(run).toThrow('rolled back');
          else run();
          // A transaction reads every row.
          expect(read()).toEqual(transaction(read));
          expect(localSignal.follow('test', [], () => new RunningSum()).totals).toEqual(read().totals);
        }
      }),
    );
    await fc.assert(property, { numRuns: 15 });
  });
});
