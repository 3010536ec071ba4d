/**
 * Marks the pooled values whose history has a confirmed change. A history is expensive for the service, so the page
 * requests only those of the rows whose last day differs from their pooled values.
 */
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type DisplayedValue, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { request, UNTIL_CHANGED, usePolled } from '../api/request';
import { describeChangeSince } from '../history/caption';
import { hasValue, listSeries } from '../history/series';
import { type FleetRow } from './fleet-rows';
import { countRounds } from './periods';
import { getRowKey } from './task-groups';

const MAX_HISTORIES = 12;

/** Returns the distance between two values in units of their combined margin, or 0 if it is unknown. */
function measureDistance(pooled: DisplayedValue | undefined, recent: DisplayedValue | undefined): number {
  if (!hasValue(pooled) || !hasValue(recent)) return 0;
  return (
    Math.abs(pooled.value - recent.value) / (Math.hypot(pooled.high - pooled.low, recent.high - recent.low) / 2) || 0
  );
}

/** Lists the pairs that may have changed, with the largest difference first. */
export function listDifferingPairs(rows: readonly FleetRow[], recent: PublishedSignal): string[] {
  const distances = rows.map((row) => {
    const key = getRowKey(row);
    const measured = QUANTITIES.filter(({ name }) => name !== 'total_samples').map(({ name }) =>
      measureDistance(row.cells[name]?.interval, readDisplayedValue(recent, key, name)),
    );
    return { key, distance: Math.max(...measured) };
  });
  return distances
    .filter(({ distance }) => distance > 1)
    .sort((a, b) => b.distance - a.distance)
    .slice(0, MAX_HISTORIES)
    .map(({ key }) => key);
}

/** @param fromMs the time of the first pooled round */
function markChanges(row: FleetRow, history: PairHistory | undefined, fromMs: number): FleetRow {
  if (!history) return row;
  const cells = { ...row.cells };
  for (const series of listSeries(history, [])) {
    const cell = cells[series.column];
    if (cell?.interval) cells[series.column] = { ...cell, change: describeChangeSince(series, fromMs) };
  }
  return { ...row, cells };
}

/** @param version The histories are fetched again when this text changes. */
export function useMarkedChanges(
  rows: readonly FleetRow[],
  result: PublishedSignal | undefined,
  signalPath: string | undefined,
  version: string,
): readonly FleetRow[] {
  const pooled = result?.pooled;
  const dayRounds = countRounds(pooled, 'day');
  const firstTime = pooled && dayRounds < pooled.rounds.length ? pooled.timestamps?.at(-1) : undefined;
  const recentPath = signalPath && firstTime && `${signalPath}?rounds=${dayRounds}`;
  const { data: recent } = usePolled<PublishedSignal>(recentPath, UNTIL_CHANGED, version);
  const pairs = useMemo(() => (recent ? listDifferingPairs(rows, recent) : []), [rows, recent]);
  const [histories, setHistories] = useState<Readonly<Partial<Record<string, PairHistory>>>>({});
  useEffect(() => {
    const stop = new AbortController();
    const load = async (): Promise<void> => {
      for (const pair of pairs) {
        const response = await request<PairHistory>(`${signalPath}/history?${new URLSearchParams({ pair })}`);
        if (stop.signal.aborted) return;
        setHistories((loaded) => ({ ...loaded, [pair]: 'data' in response ? response.data : undefined }));
      }
    };
    void load();
    return () => stop.abort();
    // The rows are rebuilt after every poll of the report, usually with the same pairs.
  }, [pairs.join('\n'), signalPath, version]);
  return useMemo(
    () =>
      rows.map((row) => {
        const key = getRowKey(row);
        return firstTime && pairs.includes(key) ? markChanges(row, histories[key], Date.parse(firstTime)) : row;
      }),
    [rows, pairs, histories, firstTime],
  );
}
