/** Lists one measure of every model–task pair across a cluster's latest results. */
import { type PublishedSignal, type Trends } from '@secagg/client';
import { serveSignal } from '@secagg/client/internal';
import { isPlaceholder, type StoredRound } from '@secagg/schema/internal';
import { type RoundStore } from '../store/round-store';

function readLimitedMean(served: PublishedSignal | undefined, key: string): [number, number] | undefined {
  const details = served?.details[key];
  if (!served || details?.latency_limit_s === undefined || details.latency_withheld) return undefined;
  return [served.signal.reward_signals[key].avg_latency, details.standard_errors.avg_latency];
}

/** @param findRound returns a round's sums, from which the served mean latency follows */
export async function buildTrends(
  store: Pick<RoundStore, 'finishedRounds' | 'signal'>,
  cluster: string,
  measure: Trends['measure'],
  limit: number,
  findRound?: (round: number) => Promise<StoredRound | undefined>,
): Promise<Trends> {
  const rounds: Trends['rounds'] = [];
  let keys: Trends['keys'] = {};
  let requests: Required<Trends>['requests'] = {};
  let latencyOf: string | undefined;
  const limited = new Set<string>();
  const records = await store.finishedRounds(cluster, Number.MAX_SAFE_INTEGER, limit);
  // Read sequentially, because signals may be large.
  for (const { key, round, finishedAtMs } of records.reverse()) {
    const text = await store.signal(key);
    if (text === undefined) continue;
    const stored = JSON.parse(text) as PublishedSignal;
    const { signal, details, robust, latency_of } = stored;
    const source = measure === 'avg_latency' && latency_of ? await findRound?.(round) : undefined;
    const served = source && serveSignal(stored, undefined, source);
    if (measure === 'avg_latency' && latency_of !== latencyOf) {
      // Restart the series, because a new definition would look like a change in the models.
      latencyOf = latency_of;
      keys = {};
      requests = {};
      limited.clear();
    }
    for (const [name, entry] of Object.entries(signal.reward_signals)) {
      const value = entry[measure];
      if (value === undefined || isPlaceholder(details[name], measure)) continue;
      const series = (keys[name] ??= []);
      const counts = (requests[name] ??= []);
      while (series.length < rounds.length) series.push(null);
      while (counts.length < rounds.length) counts.push(null);
      const limitedMean = readLimitedMean(served, name);
      if (limitedMean) limited.add(name);
      series.push(limitedMean ?? [value, details[name]?.standard_errors[measure] ?? 0]);
      const measured = latencyOf
        ? Math.max(1, Math.round(entry.total_samples * entry.success_rate))
        : entry.total_samples;
      // Omit the count for a robust combination, because its standard errors already include the sampling error.
      counts.push(robust ? null : measured);
    }
    rounds.push({ round, at: new Date(finishedAtMs).toISOString() });
  }
  for (const series of [...Object.values(keys), ...Object.values(requests)])
    while (series.length < rounds.length) series.push(null);
  return {
    cluster,
    measure,
    latency_of: latencyOf,
    rounds,
    keys,
    requests,
    ...(limited.size > 0 && { limited: [...limited] }),
  };
}
