/** Gives each dash in the fleet's table its own reason. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type Withheld } from '@secagg/schema';
import { type FleetRow } from './fleet-rows';
import { type ColumnName, getTitle, type Remark, type Row } from './rows';
import { getRowKey } from './task-groups';

const SPARSE: Remark = { label: 'too little data', note: 'Too few requests have this value.' };
const IMPLAUSIBLE: Remark = { label: 'implausible', note: 'Honest routers could not have produced these sums.' };

const WITHHELD: Readonly<Partial<Record<Withheld['reason'], Remark>>> = {
  few_routers: { label: 'encrypted', note: 'It was not decrypted, because too few routers had enough requests.' },
  few_suppliers: {
    label: 'encrypted',
    note: 'It was not decrypted, because fewer than two routers supplied enough values.',
  },
  noise: { label: 'too noisy', note: 'It was decrypted, but the noise is too large for so few values.' },
  few_groups: { label: 'too few groups', note: 'Too few groups of routers had this value.' },
  spoiled_groups: IMPLAUSIBLE,
  implausible: IMPLAUSIBLE,
};

const NOT_COMPARED: Remark = { label: 'not compared', note: 'The fleet has too few comparisons of this model.' };
const UNUSED: Remark = { label: 'no requests', note: 'These rounds counted none of your requests for this pair.' };
const OTHER_MIX: Remark = { label: 'per task only', note: "Your mix of tasks differs from the fleet's." };

/** A result withholds the percentiles of a latency together with its mean. */
const toMeasure = (column: ColumnName): string => (column.startsWith('latency_') ? 'avg_latency' : column);

function findReason(row: FleetRow, column: ColumnName, withheld: readonly Withheld[]): Remark {
  if (column === 'comparison') return NOT_COMPARED;
  if (column === 'own_success') return row.task === undefined ? OTHER_MIX : UNUSED;
  const entry = withheld.find(({ measure }) => measure === undefined || measure === toMeasure(column));
  return (entry && WITHHELD[entry.reason]) ?? SPARSE;
}

/** @param columns the columns that the table shows */
export function explainDashes(
  row: FleetRow,
  columns: readonly ColumnName[],
  result: PublishedSignal | undefined,
): FleetRow {
  const rowKey = getRowKey(row);
  const withheld = result?.withheld.filter(({ key }) => key === rowKey) ?? [];
  const cells = { ...row.cells };
  for (const column of columns) {
    const cell = cells[column] ?? { text: '–' };
    if (cell.text === '–') cells[column] = { ...cell, gap: findReason(row, column, withheld) };
  }
  return { ...row, cells };
}

/** Returns one line for each reason, which names the columns that it applies to. */
export function listDashReasons(cells: Row['cells']): string[] {
  const columns = (Object.keys(cells) as ColumnName[]).filter((column) => cells[column]);
  const notes = new Set(columns.flatMap((column) => cells[column]?.gap?.note ?? []));
  return [...notes].map((note) => {
    const titles = columns.filter((column) => cells[column]?.gap?.note === note).map((name) => getTitle(name, columns));
    return `No value for ${titles.join(', ')}. ${note}`;
  });
}
