/** Holds the verified rounds on the store's thread, for the trial and the features. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { TOTALS } from '@secagg/schema/internal/messages/total';

export interface RoundsChange {
  readonly added: readonly KnownRound[];
  readonly kept: readonly string[];
}

export class VerifiedRounds {
  /** Ordered from latest to oldest. */
  rounds: readonly KnownRound[] = [];
  /** Totals of other cohorts. Published priors exclude them, because readers could not recompute them from rounds. */
  totals: readonly KnownRound[] = [];

  learn({ added, kept }: RoundsChange): void {
    const wanted = new Set(kept);
    const earlier = [...this.rounds, ...this.totals];
    const all = [...earlier, ...added.map((round) => shareKeys(round, earlier))];
    const held = [...new Map(all.map((entry) => [getRoundKey(entry), entry])).values()]
      .filter((entry) => wanted.has(getRoundKey(entry)))
      .sort((a, b) => b.timeMs - a.timeMs || b.round - a.round);
    this.rounds = held.filter(({ cluster }) => cluster !== TOTALS);
    this.totals = held.filter(({ cluster }) => cluster === TOTALS);
  }
}

/** Returns the variance of one router's noise, from which the thresholds follow. It is rounded to a squared unit. */
export const getShareVariance = ({
  source,
  participants,
}: PoolableRound): Record<'numerator' | 'denominator', number> => ({
  numerator: Math.round(source.noiseVariance / participants),
  denominator: 1,
});

const getRoundKey = ({ cluster, round }: KnownRound): string => roundKey(cluster, round);

/** Reuses the key array of another round that has the same catalogue, to save memory. */
function shareKeys(round: KnownRound, others: readonly KnownRound[]): KnownRound {
  const { keys } = round.layout;
  const isSame = (other: readonly string[]) => other.length === keys.length && keys.every((key, i) => key === other[i]);
  const shared = [...new Set(others.map((other) => other.layout.keys))].find(isSame);
  const layout = { ...round.layout, keys: shared ?? keys };
  return { ...round, layout, source: round.source.kind === 'sums' ? { ...round.source, layout } : round.source };
}
