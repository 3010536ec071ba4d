/** Records what becomes of one pair's requests in the simulated week. */
import { type ModelledOutcome } from '@secagg/protocol/internal/local/carry-model';
import { type RoundLayout } from '@secagg/schema';
import { findPresence, listClosedMeasures } from '@secagg/schema/internal/layout/presence';
import { type CarriedValue, isValueClosed } from '@secagg/schema/internal/layout/spans';

/** The numbers of each pair's requests in one round of the logs, and of those within the routers' limits. */
export interface LoggedRound {
  readonly totals: readonly Readonly<Record<'requests' | 'counted', number>>[];
}

/** The requests of the whole fleet for one listed pair. */
export interface PairTraffic {
  readonly key: string;
  readonly requests: number;
  /** The requests that their own round or a second attempt decrypts. */
  readonly decrypted: number;
  /** The part of `decrypted` that is within the routers' limits. */
  readonly counted: number;
  /** The number of the week's rounds whose requests are decrypted. */
  readonly openRounds: number;
  /** One entry for each measure that stays encrypted for such a round, with that round's requests. */
  readonly closedMeasures: readonly { readonly measure: string; readonly requests: number }[];
  /** The most requests that count towards the minimum per pair in any attempt. */
  readonly presence: number;
  /** The number of rounds back to the first one that a value includes. It is at least the week's. */
  readonly spanRounds: Readonly<Record<CarriedValue, number>>;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Maps each round whose value is decrypted to the round that decrypts it. Round 0 is the latest. */
function findOpenings(
  layout: RoundLayout,
  pair: number,
  outcomes: readonly ModelledOutcome[],
  value: CarriedValue,
): Map<number, number> {
  const openings = new Map<number, number>();
  for (const [round, { published, carried }] of outcomes.entries()) {
    if (isValueClosed(layout, published.source.sums, pair, value)) continue;
    const earlier = carried?.keys.find(({ key }) => key === pair)?.[value] ?? 0;
    for (let own = round; own <= round + earlier; own++) openings.set(own, round);
  }
  return openings;
}

/**
 * @param outcomes the week's rounds, latest first
 * @param logged the rounds of the logs, latest first, which are repeated for earlier rounds
 */
export function followPair(
  layout: RoundLayout,
  pair: number,
  outcomes: readonly ModelledOutcome[],
  logged: readonly LoggedRound[],
): PairTraffic {
  const { keys, fields } = layout;
  const requests = findOpenings(layout, pair, outcomes, 'requests');
  const scores = findOpenings(layout, pair, outcomes, 'scores');
  const getTotals = (round: number): LoggedRound['totals'][number] => logged[round % logged.length].totals[pair];
  const readCount = (round: number, offset: number): number =>
    offset < 0 ? 0 : outcomes[round].exact[pair * fields.length + offset] / fields[offset].scale;
  /** A span above the limit is scaled down. */
  const getShare = (opening: number): number => {
    const span = [...requests].filter(([, round]) => round === opening);
    return readCount(opening, 0) / Math.max(1, sum(span.map(([own]) => getTotals(own).counted)));
  };

  const hasQuality = fields.some(({ name }) => name === 'quality');
  const opened = [...requests].filter(([own]) => own < outcomes.length);
  const closedMeasures = opened.flatMap(([own, opening]) => {
    const closed = listClosedMeasures(layout, outcomes[opening].published.source.sums, pair);
    const measures = [
      ...closed.filter((name) => name !== 'quality'),
      ...(hasQuality && !scores.has(own) ? ['quality'] : []),
    ];
    return measures.map((measure) => ({ measure, requests: getTotals(own).requests }));
  });
  const countRounds = (openings: ReadonlyMap<number, number>): number =>
    Math.max(outcomes.length - 1, ...openings.keys()) + 1;
  return {
    key: keys[pair],
    requests: sum(outcomes.map((_, round) => getTotals(round).requests)),
    decrypted: sum(opened.map(([own]) => getTotals(own).requests)),
    counted: Math.round(sum(opened.map(([own, opening]) => getTotals(own).counted * getShare(opening)))),
    openRounds: opened.length,
    closedMeasures,
    presence: Math.round(Math.max(...outcomes.map((_, round) => readCount(round, findPresence(fields))))),
    spanRounds: { requests: countRounds(requests), scores: countRounds(scores) },
  };
}
