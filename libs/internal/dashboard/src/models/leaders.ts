/** Finds the highest or lowest values among the models of one task (docs/design/adr/0260). */
import { type PublishedSignal } from '@secagg/coordinator-api';
import {
  computeBonferroniLimit,
  type DisplayedQuantity,
  type DisplayedValue,
  readDisplayedValue,
} from '@secagg/schema/internal';
import { splitPair } from '../parts/measures';
import { COLUMNS } from './rows';

/** A page tests seven measures in each task, so the usual 5% would put a false mark on most pages. */
const FALSE_POSITIVE_RATE = 0.01;
/** Two pairs cover nearly the same rounds if they share this fraction of the rounds that either covers. */
const MIN_SHARED_ROUNDS = 0.9;

/** Starts the mark of a value that shares the lead. */
export const TIE_PREFIX = '≈ ';

const MARKED_QUANTITIES: readonly DisplayedQuantity[] = [
  'success_rate',
  'quality_score',
  'latency_p50',
  'latency_p95',
  'avg_latency',
  'cost_efficiency',
  'speed_p50',
];

export interface Contender {
  readonly key: string;
  readonly shown: Pick<DisplayedValue, 'value' | 'low' | 'high'>;
  /** The standard error, including sampling error. */
  readonly error: number;
  readonly rounds: ReadonlySet<number>;
}

/** Maps a model–task pair's key to the marks of its values, such as "highest" or "≈ lowest". */
export type Marks = ReadonlyMap<string, Partial<Record<DisplayedQuantity, string>>>;

/** Rounds that cannot be pooled have no errors for a comparison, so their values have no marks. */
export function findMarks(result: PublishedSignal | undefined): Marks {
  const marks = new Map<string, Partial<Record<DisplayedQuantity, string>>>();
  if (!result?.pooled?.pairs) return marks;
  const { rounds: pooledRounds, pairs } = result.pooled;
  const byTask = new Map<string, Pick<Contender, 'key' | 'rounds'>[]>();
  for (const [key, { missing_rounds: missing = [] }] of Object.entries(pairs)) {
    const { task } = splitPair(key);
    const group = byTask.get(task) ?? [];
    group.push({ key, rounds: new Set(pooledRounds.filter((round) => !missing.includes(round))) });
    byTask.set(task, group);
  }
  for (const group of byTask.values()) {
    for (const quantity of MARKED_QUANTITIES) {
      const contenders = group.flatMap((pair) => {
        const shown = readDisplayedValue(result, pair.key, quantity);
        const error = pairs[pair.key].total_errors?.[quantity];
        return shown && error !== undefined ? { ...pair, shown, error } : [];
      });
      const isLowest = COLUMNS[quantity].isLowerBetter === true;
      const leaders = selectLeaders(selectComparable(contenders), isLowest);
      // A lower bound is never marked, but it can still share the lead.
      const text = `${leaders.length > 1 ? TIE_PREFIX : ''}${isLowest ? 'lowest' : 'highest'}`;
      for (const { key, shown } of leaders)
        if (shown.high !== Infinity) marks.set(key, { ...marks.get(key), [quantity]: text });
    }
  }
  return marks;
}

function hasSimilarRounds(a: ReadonlySet<number>, b: ReadonlySet<number>): boolean {
  let shared = 0;
  for (const round of a) if (b.has(round)) shared++;
  return shared >= MIN_SHARED_ROUNDS * (a.size + b.size - shared);
}

/**
 * Selects the contenders that cover nearly the same rounds as one of them. If there are several such groups, it selects
 * the group with the most rounds in total.
 */
export function selectComparable<Item extends Pick<Contender, 'rounds'>>(contenders: readonly Item[]): Item[] {
  const references = new Map(contenders.map(({ rounds }) => [[...rounds].join(), rounds]));
  const countRounds = (group: readonly Item[]): number => group.reduce((sum, { rounds }) => sum + rounds.size, 0);
  return [...references.values()]
    .map((reference) => contenders.filter(({ rounds }) => hasSimilarRounds(rounds, reference)))
    .filter((group) => group.length > 1)
    .reduce((largest, group) => (countRounds(group) > countRounds(largest) ? group : largest), []);
}

/**
 * Returns the contenders that are not clearly behind any other, or none if that applies to all of them. This is subset
 * selection (S. S. Gupta, "On Some Multiple Decision (Selection and Ranking) Rules", Technometrics 7, 1965). The limit
 * allows for every pair of contenders, because the data decides which of them leads.
 */
export function selectLeaders(contenders: readonly Contender[], isLowest: boolean): Contender[] {
  const { length } = contenders;
  const limit = computeBonferroniLimit(FALSE_POSITIVE_RATE, (length * (length - 1)) / 2);
  const leaders = contenders.filter(
    (contender) =>
      !contenders.some((rival) =>
        isLowest ? isClearlyAbove(contender, rival, limit) : isClearlyAbove(rival, contender, limit),
      ),
  );
  return leaders.length < length ? leaders : [];
}

/**
 * The gap must exceed `limit` standard errors. It must also exceed the combined margins of the displayed intervals
 * (R. G. Newcombe, Statistics in Medicine 17, 1998, method 10), which allow for the coarse knots of a histogram.
 */
function isClearlyAbove(upper: Contender, lower: Contender, limit: number): boolean {
  const gap = upper.shown.value - lower.shown.value;
  return (
    gap > limit * Math.hypot(upper.error, lower.error) &&
    gap > Math.hypot(upper.shown.value - upper.shown.low, lower.shown.high - lower.shown.value)
  );
}
