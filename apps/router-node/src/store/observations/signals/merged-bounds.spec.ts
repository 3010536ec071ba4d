/** If signals declare different bounds, the largest must apply, whatever the order in which they arrive. */
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { BOUNDED_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type SignalTotals, sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { useTestFolder } from '../../../../test/support/test-directory';
import { type LocalSignalTable } from './local-signal';
import { openObservationTables } from '../observation-tables';

const folder = useTestFolder();
const PERIOD_MS = 60_000;
const entries = { 'm:t': { success_rate: 1, avg_latency: 0.5, total_samples: 1 } };
const names = BOUNDED_MEASURES.map(({ name }) => name);

/** Each measure has its largest bound in another signal. */
const exact = names.map((largest) => {
  const bounds = BOUNDED_MEASURES.map(({ name, bound }) => [bound.declared, name === largest ? 9 : 1]);
  return sumRequestSignal({ reward_signals: entries, request_bounds: Object.fromEntries(bounds) });
});
const undeclared = sumRequestSignal({ reward_signals: entries });
const rounded = [1, 3].map((maxEffect) => sumRequestSignal({ reward_signals: entries }, { decimals: 2, maxEffect }));

const listOrders = <T>(items: readonly T[]): T[][] =>
  items.length === 0
    ? [[]]
    : items.flatMap((item, i) => listOrders(items.toSpliced(i, 1)).map((rest) => [item, ...rest]));

function take(table: LocalSignalTable, key: string): void {
  if (table.hasData({ keys: [key] })) table.take('round', { keys: [key] }, {} as never, 0);
}

/** Each history acts after every signal, and makes other code merge the rows. */
const HISTORIES: [name: string, hasPeriods: boolean, act: (table: LocalSignalTable) => unknown][] = [
  ['in one row', false, () => undefined],
  ['in the rows of a period', true, () => undefined],
  ['in a cached summary', true, (table) => table.sumWaiting()],
  ['across renamings', true, (table) => table.rename((key) => `${key}x`)],
  ['across aborted rounds', false, (table) => [take(table, 'm:t'), table.requeue('round')]],
  ['across aborted periods', true, (table) => [table.takeAll('round'), table.requeue('round')]],
  ['across rounds without the pair', false, (table) => [take(table, 'other:t'), table.remove('round')]],
];

describe.each<[string, SignalTotals[], SignalTotals['bounds']]>([
  ['bounds', [...exact, undeclared], Object.fromEntries(names.map((name) => [name, 9]))],
  ['roundings', [...rounded, undeclared], { rounded: 3 }],
])('signals with different %s', (_, signals, expected) => {
  it.each(HISTORIES)('retain the largest in every order, %s', (_name, hasPeriods, act) => {
    let nowMs = 0;
    const tables = openObservationTables({ dataDir: folder(), hash: (id) => id, now: () => nowMs });
    const { localSignal: table } = tables;
    if (hasPeriods) tables.periods.setTerms({ minMs: PERIOD_MS, layout: createSignedLayout() });
    try {
      for (const order of listOrders(signals)) {
        table.clear(nowMs);
        for (const signal of order) {
          nowMs += PERIOD_MS / 10;
          table.add({ ...signal, endMs: nowMs });
          act(table);
        }
        expect(table.sumWaiting({ keys: ['m:t'] }).bounds).toEqual(expected);
        if (hasPeriods) expect(table.sumPeriod(0).totals?.bounds).toEqual(expected);
      }
    } finally {
      tables.close();
    }
  });
});
