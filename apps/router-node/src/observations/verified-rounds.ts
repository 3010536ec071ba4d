/** Holds the verified rounds on the store's thread, for the trial and the features. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { TOTALS } from '@secagg/priors';
import { roundKey } from '@secagg/protocol';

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
    const known = new Map([...this.rounds, ...this.totals, ...added].map((entry) => [getRoundKey(entry), entry]));
    const held = shareKeyArrays(
      [...known.values()]
        .filter((entry) => wanted.has(getRoundKey(entry)))
        .sort((a, b) => b.timeMs - a.timeMs || b.round - a.round),
    );
    this.rounds = held.filter(({ cluster }) => cluster !== TOTALS);
    this.totals = held.filter(({ cluster }) => cluster === TOTALS);
  }
}

const getRoundKey = ({ cluster, round }: KnownRound): string => roundKey(cluster, round);

/** Shares one key array between consecutive rounds that have the same catalogue, to save memory. */
function shareKeyArrays(rounds: readonly KnownRound[]): KnownRound[] {
  const shared: KnownRound[] = [];
  for (const round of rounds) {
    const before = shared.at(-1)?.layout.keys;
    const { keys } = round.layout;
    const isSame = before?.length === keys.length && keys.every((key, i) => key === before[i]);
    shared.push(isSame && before !== keys ? withKeys(round, before) : round);
  }
  return shared;
}

function withKeys(round: KnownRound, keys: readonly string[]): KnownRound {
  const layout = { ...round.layout, keys: keys as string[] };
  return { ...round, layout, source: round.source.kind === 'sums' ? { ...round.source, layout } : round.source };
}
