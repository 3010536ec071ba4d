/** Explains why a round withheld the quality of a busy pair, although the gateway scores some of its requests. */
import { type Condition } from '@secagg/conditions/condition';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { countNeededScores } from '@secagg/protocol/internal/core/round/pair-minimum';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { addRounds, decodeTotals, hasSums, type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { isValueClosed } from '@secagg/schema/internal/layout/spans';
import { type ContributedPairs } from '../../store/observations/claims/contributed-pairs';
import { type SignalRecords } from '../../store/observations/signals/signal-records';
import { getShareVariance } from '../rounds/verified-rounds';
import { type ScoreLimits, scoresTooFew } from './contribution-conditions';

/** The node's facts about a round, apart from its result. */
export interface RoundContext {
  readonly minimum?: PairMinimum | undefined;
  /** Whether the node has retained the totals that the round left encrypted. */
  readonly isRetained?: boolean;
}

/** @param rounds the verified rounds, latest first */
export function checkSparseScores(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
  signals: Pick<SignalRecords, 'getRound'>,
  limits: ScoreLimits,
  { minimum, isRetained }: RoundContext = {},
): Condition[] {
  const latest = rounds.find(({ isOurs }) => isOurs);
  if (!latest || !hasSums(latest)) return [];
  const { cluster, round, layout, source, participants, spans } = latest;
  const needed = countNeededScores({ ...layout, pair_minimum: minimum }, getShareVariance(latest), participants);
  // A contribution from signals has no sample of requests.
  if (needed === undefined || signals.getRound(roundKey(cluster, round))) return [];

  const maxScores = findScoreLimit(layout.fields);
  const scoreField = layout.fields.findIndex(({ name }) => name === 'quality_samples');
  const sparse = (contributed.get(roundKey(cluster, round)) ?? []).flatMap(({ index, units, periodUnits = units }) => {
    const requests = Math.round(periodUnits[0] / layout.fields[0].scale);
    const scores = Math.round(units[scoreField] / layout.fields[scoreField].scale);
    return requests >= limits.requests && scores > 0 && scores < needed
      ? { key: layout.keys[index], index, scores }
      : [];
  });
  if (sparse.length === 0) return [];

  const withheld = listWithheldQuality(cluster, latest);
  const found = sparse.flatMap(({ key, index, scores }) => {
    const isWaiting = isRetained && isValueClosed(layout, source.sums, index, 'scores');
    const state = spans?.[key]?.scores === undefined ? (isWaiting ? 'waiting' : undefined) : 'tried';
    return withheld.has(key) ? ({ key, scores, state } as const) : [];
  });
  // The states need different advice, and scores that get no further attempt matter most.
  const first = found.find(({ state }) => state !== 'waiting') ?? found.at(0);
  if (!first) return [];
  const carrying = first.state;
  const pairs = found.filter(({ state }) => state === carrying);
  const hasMinimum = locateGatedMeasures(layout.fields).some(({ name }) => name === 'quality');
  return [scoresTooFew({ round, pairs, needed, maxScores, hasMinimum, carrying, ...limits })];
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
