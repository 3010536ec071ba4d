/** Explains why a round withheld the quality of a busy pair, although the gateway scores some of its requests. */
import { type Condition } from '@secagg/conditions';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal';
import {
  addRounds,
  countScoresToPublish,
  decodeTotals,
  findScoreLimit,
  hasSums,
  locateGatedMeasures,
  type PoolableRound,
  presentResult,
} from '@secagg/schema/internal';
import { type ContributedPairs } from '../../store/observations/claims/contributed-pairs';
import { type SignalRecords } from '../../store/observations/signals/signal-records';
import { type ScoreLimits, scoresTooFew } from './contribution-conditions';

/** @param rounds the verified rounds, latest first */
export function checkSparseScores(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
  signals: Pick<SignalRecords, 'getRound'>,
  limits: ScoreLimits,
): Condition[] {
  const latest = rounds.find(({ isOurs }) => isOurs);
  if (!latest || !hasSums(latest)) return [];
  const { cluster, round, layout, source } = latest;
  const needed = countScoresToPublish(layout.fields, source.noiseVariance);
  // A contribution from signals has no sample of requests.
  if (needed === undefined || signals.getRound(roundKey(cluster, round))) return [];

  const maxScores = findScoreLimit(layout.fields);
  const scoreField = layout.fields.findIndex(({ name }) => name === 'quality_samples');
  const sparse = (contributed.get(roundKey(cluster, round)) ?? []).flatMap(({ index, units }) => {
    const [requests, scores] = [0, scoreField].map((field) => Math.round(units[field] / layout.fields[field].scale));
    return requests >= limits.requests && scores > 0 && scores < needed ? { key: layout.keys[index], scores } : [];
  });
  if (sparse.length === 0) return [];

  const withheld = listWithheldQuality(cluster, latest);
  const pairs = sparse.filter(({ key }) => withheld.has(key));
  const hasMinimum = locateGatedMeasures(layout.fields).some(({ name }) => name === 'quality');
  return pairs.length > 0 ? [scoresTooFew({ round, pairs, needed, maxScores, hasMinimum, ...limits })] : [];
}

/** Lists the pairs that the served result has without a quality. It omits closed and watched pairs. */
function listWithheldQuality(cluster: string, round: PoolableRound): Set<string> {
  const header = {
    aggregation_round: round.round,
    cluster_hash: cluster,
    participant_count: round.participants,
    timestamp: new Date(round.timeMs).toISOString(),
  };
  const decoded = decodeTotals(round.layout, addRounds([round]), header);
  const { withheld } = presentResult({ ...decoded, privacy: { unit: 'request' } }, []);
  return new Set(withheld.flatMap(({ key, measure }) => (measure === 'quality_score' ? key : [])));
}
