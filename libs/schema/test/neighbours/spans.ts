/** Neighbours over several rounds with carried totals, in which the coordinator chooses the outcomes and the spans. */
import { type FieldSpec, type RoundConfig, SecaggError } from '../../src';
import { carryTotals, omitSpentValues, type RetainedTotals, splitTotals } from '../../src/layout/carried-totals';
import { findPresence } from '../../src/layout/presence';
import { listSpentValues } from '../../src/layout/spans';
import { chooseEqualRows, chooseRowNeighbours } from './rows';
import { type Choices, createRound, getFactor, type Round, type Terms } from './search';
import { chooseSignalPeriods, type Period, type SignalKind } from './signals';

/** The part of the pair that the committee opens. `requests` also opens the count that decides on quality. */
type Opening = 'presence' | 'requests' | 'all';

/** One round, with the number of the latest rounds that each value carries. */
export type Step = readonly [opening: Opening, requests: number, scores: number];

export interface SpanSearch {
  readonly terms: Terms;
  readonly data: 'rows' | SignalKind;
  /** The rounds, of which the first has the request. By default, the search chooses four rounds, and any of them. */
  readonly steps?: readonly Step[];
  /** Scores only a request that raises its period's presence, because an exchange is a local maximum that hides it. */
  readonly isAdded?: boolean;
  /** Fills the last period with scored requests, so that a carried score must displace part of the others. */
  readonly exchangesScore?: boolean;
  /** The following two members remove a part of the design, for a control. */
  readonly getNorm?: (fields: readonly FieldSpec[]) => number;
  readonly retainsTriedValues?: boolean;
}

/** Each limit per pair, with its caps. */
const LIMITS = [
  [3, 1],
  [3, 3],
  [100, 100],
  [2500, 400],
];

const isPublished = (opening: Opening, { name }: FieldSpec): boolean =>
  opening === 'all' || (opening === 'requests' && !name.startsWith('quality'));

/** The coordinator and the committee also see the count that has left a value closed. */
const isRevealed = (opening: Opening, field: FieldSpec): boolean =>
  isPublished(opening, field) ||
  field.name === 'presence' ||
  (opening === 'requests' && (field.as_presence ?? field.name === 'quality_presence'));

/** The spans ignore what the router has retained, so they include third attempts. */
function chooseStep(choices: Choices, earlier: number, hasScores: boolean): Step {
  const [a, b] = [0, 1].map(() => Math.floor((earlier + 1) * choices.fraction()));
  const scores = choices.flag() && hasScores ? Math.max(a, b) : 0;
  return [choices.pick<Opening>(['presence', 'requests', 'all']), a, scores];
}

/** Returns one router's part of everything that the rounds reveal. A declined round is repeated without its spans. */
function runRounds(
  { layout }: Round,
  steps: readonly Step[],
  periods: readonly Period[],
  search: SpanSearch,
): number[] {
  let retained: RetainedTotals[] = [];
  const carrier = { router: '', getRetained: (round: number) => retained.at(round) };
  return steps.flatMap(([opening, requests, scores], round) => {
    const rounds = retained.map((_, earlier) => ({ round: earlier, start_ms: earlier }));
    let carried = requests + scores > 0 ? { rounds, keys: [{ key: 0, requests, scores }] } : undefined;
    const vector = periods[round].vector.slice();
    try {
      carryTotals({ round, layout, carried } as RoundConfig, vector, periods[round], carrier);
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      carried = undefined;
    }
    const published = layout.fields.map((field) => Number(isPublished(opening, field)));
    const tried = { layout, carried: search.retainsTriedValues ? undefined : carried };
    const spent = listSpentValues(tried as RoundConfig, published);
    retained = [...retained, splitTotals(layout, round, periods[round])].map((totals) =>
      omitSpentValues(totals, spent),
    );
    return layout.fields.map((field, f) => (isRevealed(opening, field) ? vector[f] : 0));
  });
}

const toPeriods = (vectors: readonly Float64Array[]): Period[] =>
  vectors.map((vector) => ({ vector, totals: vector, isRounded: false }));

/** Returns both neighbours' versions of a period. */
function choosePeriods(choices: Choices, round: Round, data: SpanSearch['data'], differs: boolean): Period[] {
  if (data !== 'rows') {
    const periods = chooseSignalPeriods(choices, round, data, differs ? [1, choices.pick([0, 1])] : [0]);
    return [periods[0], periods[periods.length - 1]];
  }
  return toPeriods(
    differs ? chooseRowNeighbours(choices, round) : Array<Float64Array>(2).fill(chooseEqualRows(choices, round)),
  );
}

/** Scores the squared distances of all rounds together, as a multiple of the squared norm. */
export function createSpanScorer(search: SpanSearch): (choices: Choices) => number {
  const rounds = LIMITS.map(([limit, cap]) => createRound(search.terms, limit, cap));
  const hasScores = rounds[0].layout.fields.some(({ name }) => name === 'quality');
  return (choices) => {
    const round = choices.pick(rounds);
    const steps = search.steps ?? [0, 1, 2, 3].map((earlier) => chooseStep(choices, earlier, hasScores));
    const changed = choosePeriods(choices, round, search.data, true);
    const presence = findPresence(round.layout.fields);
    // Rounding alone can change a scaled count by one unit.
    if (search.isAdded && Math.abs(changed[0].vector[presence] - changed[1].vector[presence]) <= 1) return 0;
    const others = steps.slice(1).map(() => choosePeriods(choices, round, search.data, false));
    if (search.exchangesScore)
      others[others.length - 1] = toPeriods(Array<Float64Array>(2).fill(chooseEqualRows(choices, round, true)));
    const periods = others.toSpliced(search.steps ? 0 : choices.pick([0, 0, 1, 2, 3]), 0, changed);
    const [a, b] = [0, 1].map((side) => {
      const own = periods.map((versions) => versions[side]);
      return Float64Array.from(runRounds(round, steps, own, search));
    });
    return getFactor({ ...round, norm: search.getNorm?.(round.layout.fields) ?? round.norm }, a, b);
  };
}
