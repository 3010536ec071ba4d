/** Builds the response of the signal routes, so that the node and the coordinator serve the same values. */
import { type DecodeOptions } from '@secagg/schema/internal/layout/decode';
import { profileModels } from '@secagg/schema/internal/layout/model-profiles';
import { listOlderValues } from '@secagg/schema/internal/layout/older-values';
import { profilePairs } from '@secagg/schema/internal/layout/pair-profiles';
import {
  addRounds,
  decodeTotals,
  hasSums,
  type PoolableRound,
  selectPoolable,
  type StoredRound,
} from '@secagg/schema/internal/layout/pool-rounds';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { listMissingRounds } from '@secagg/schema/internal/layout/spans';
import { type PublishedSignal } from './published-signal';

export function buildHeader(cluster: string, rounds: readonly PoolableRound[]): DecodeOptions['header'] {
  const [{ round, timeMs, epsilon, layout }] = rounds;
  const [samples] = layout.fields;
  const variance = rounds.reduce(
    (sum, entry) => sum + entry.source.noiseVariance * (samples.scale / entry.layout.fields[0].scale) ** 2,
    0,
  );
  return {
    aggregation_round: round,
    cluster_hash: cluster,
    participant_count: Math.max(...rounds.map(({ participants }) => participants)),
    timestamp: new Date(timeMs).toISOString(),
    ...(epsilon !== undefined && {
      privacy_budget_used: Math.max(...rounds.map((entry) => entry.epsilon ?? 0)),
      noise_scale: Math.sqrt(variance) / samples.scale,
    }),
  };
}

const listRounds = (recent: readonly StoredRound[], used: number[]): NonNullable<PublishedSignal['pooled']> => ({
  rounds: used,
  skipped: recent
    .filter(({ round }) => !used.includes(round))
    .map((entry) => ({
      round: entry.round,
      reason: hasSums(entry) ? 'different_settings' : 'no_sums',
      ...(hasSums(entry) && { timestamp: new Date(entry.timeMs).toISOString() }),
    })),
});

/** Returns the number of included rounds for each pair that has some of them, but stayed encrypted in others. */
function countOpenRounds(rounds: readonly PoolableRound[]): Record<string, number> {
  const states = new Map<string, Record<'open' | 'closed', PoolableRound[]>>(
    rounds[0].layout.keys.map((key) => [key, { open: [], closed: [] }]),
  );
  for (const round of rounds)
    for (const [k, key] of round.layout.keys.entries())
      states.get(key)?.[isClosed(round.layout, round.source.sums, k) ? 'closed' : 'open'].push(round);
  const counts = [...states].flatMap(([key, { open, closed }]) => {
    const listed = [...open, ...closed];
    const { length: missing } = listMissingRounds(listed, open, key, 'requests');
    return open.length > 0 && missing > 0 ? [[key, listed.length - missing] as const] : [];
  });
  return Object.fromEntries(counts);
}

/**
 * Pools rounds if they are given, and withholds the values that are mostly noise.
 * @param stored the latest usable result
 * @param recent the rounds to pool, latest first. If the latest has no sums, `stored` is served alone.
 * @param source the round of `stored`, if the service still has it
 */
export function serveSignal(
  stored: PublishedSignal,
  recent?: readonly StoredRound[],
  source?: StoredRound,
): PublishedSignal {
  const serveAlone = (): PublishedSignal => presentResult(stored, source ? [source] : []);
  if (!recent) return serveAlone();
  const rounds = stored.vector ? [] : selectPoolable(recent);
  if (rounds.length === 0) return { ...serveAlone(), pooled: listRounds(recent, [stored.signal.aggregation_round]) };
  const [{ layout }] = rounds;
  const { privacy, pair_minimum } = stored;
  const header = buildHeader(stored.signal.cluster_hash, rounds);
  const result = presentResult(
    addBounds({ ...decodeTotals(layout, addRounds(rounds), header), privacy }, { ...layout, pair_minimum }),
    rounds,
  );
  const used = rounds.map(({ round }) => round);
  const timestamps = rounds.map(({ timeMs }) => new Date(timeMs).toISOString());
  const openRounds = countOpenRounds(rounds);
  const older = listOlderValues(rounds, { privacy, header });
  const pooled = {
    ...listRounds(recent, used),
    timestamps,
    models: profileModels(rounds, header),
    pairs: profilePairs(result, rounds, header),
    ...(Object.keys(openRounds).length > 0 && { open_rounds: openRounds }),
    ...(Object.keys(older).length > 0 && { older }),
  };
  return { ...result, withheld: [...result.withheld], pooled };
}
