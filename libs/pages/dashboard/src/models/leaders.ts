/** Marks the highest or lowest values among the rows of each task (docs/design/adr/0260). */
import { type DisplayedValue, roundLowerBound } from '@secagg/schema/internal/layout/displayed-values';
import { computeBonferroniLimit } from '@secagg/schema/internal/normal-quantile';
import { type DisplayedQuantity, QUANTITIES, QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { getRowKey, type TaskRow } from './task-groups';

/** A page tests up to six measures in each task, so the usual 5% would put a false mark on most pages. */
const FALSE_POSITIVE_RATE = 0.01;

/** Starts the mark of a value whose lead is shared or uncertain. */
export const TIE_PREFIX = '≈ ';

const NOT_RULED_OUT = 'not ruled out';

const MARKED_QUANTITIES = QUANTITIES.filter(({ measure }) => measure !== undefined).map(({ name }) => name);

/** One displayed value in the column of a task. */
export interface Contender {
  readonly key: string;
  readonly shown: Pick<DisplayedValue, 'value' | 'low' | 'high' | 'is_range'>;
  /** The standard error, including sampling error. A value with too few requests has none. */
  readonly error: number | undefined;
}

type TestedContender = Contender & { readonly error: number };

/** The standard errors by model–task pair and quantity. */
export type TotalErrors = Readonly<Record<string, Readonly<Record<string, number>> | undefined>>;

/** Returns the rows with their marks. Rows for all tasks have different mixes of tasks, so they are never compared. */
export function addMarks(rows: readonly TaskRow[], errors: TotalErrors): TaskRow[] {
  const marked = rows.map((row) => ({ ...row, cells: { ...row.cells } }));
  const byTask = new Map<string, typeof marked>();
  for (const row of marked) if (row.task !== undefined) byTask.set(row.task, [...(byTask.get(row.task) ?? []), row]);
  for (const group of byTask.values()) {
    for (const quantity of listMarkedQuantities(group)) {
      const contenders = group.flatMap((row) => {
        const key = getRowKey(row);
        const shown = row.cells[quantity]?.interval;
        return shown ? { key, shown, error: errors[key]?.[quantity] } : [];
      });
      const marks = markColumn(contenders, QUANTITY_BY_NAME[quantity].isLowerBetter);
      for (const row of group) {
        const cell = row.cells[quantity];
        const text = marks.get(getRowKey(row));
        if (cell) row.cells[quantity] = text === NOT_RULED_OUT ? { ...cell, note: text } : { ...cell, mark: text };
      }
    }
  }
  return marked;
}

/** A mean from a histogram is capped, and the noise can hide any number of seconds of the plain mean that a mark would imply. */
function listMarkedQuantities(rows: readonly TaskRow[]): DisplayedQuantity[] {
  const hasMedians = rows.some(({ cells }) => cells.latency_p50?.interval);
  return MARKED_QUANTITIES.filter((quantity) => quantity !== 'avg_latency' || !hasMedians);
}

const isTested = (contender: Contender): contender is TestedContender => contender.error !== undefined;
const isLowerBound = ({ shown }: Contender): boolean => shown.high === Infinity;
const getDisplayedNumber = (contender: Contender): number =>
  isLowerBound(contender) ? roundLowerBound(contender.shown.low) : contender.shown.value;

/**
 * Maps the key of each value that may lead to a mark such as "highest" or "≈ lowest", or to {@link NOT_RULED_OUT}. A mark
 * must hold for the whole of every range, so each value is tested at its worse end against its rivals' better ends.
 */
export function markColumn(contenders: readonly Contender[], isLowest: boolean): Map<string, string> {
  const markAgainstRivals = (tested?: Contender): Map<string, string> => {
    const placed = contenders.map((contender) => placeAtEnd(contender, (contender === tested) === isLowest));
    return markValues(placed, isLowest);
  };
  const common = markAgainstRivals();
  const marks = new Map<string, string>();
  for (const contender of contenders) {
    const mark = (contender.shown.is_range ? markAgainstRivals(contender) : common).get(contender.key);
    if (mark) marks.set(contender.key, mark);
  }
  // If a range leads only at its better end, a mark on any other value would imply that the range is behind.
  return [...common.keys()].every((key) => marks.has(key)) ? marks : new Map<string, string>();
}

function placeAtEnd(contender: Contender, isUpper: boolean): Contender {
  const { low, high, is_range: isRange } = contender.shown;
  const end = isUpper ? high : low;
  return isRange ? { ...contender, shown: { value: end, low: end, high: end } } : contender;
}

function markValues(contenders: readonly Contender[], isLowest: boolean): Map<string, string> {
  const leaders = selectLeaders(contenders.filter(isTested), isLowest);
  // The test can retain a value that the reader sees far behind, because its errors exceed the displayed margins.
  const isWithinReach = ({ shown }: Contender): boolean =>
    contenders.every((rival) => (isLowest ? shown.low <= rival.shown.high : shown.high >= rival.shown.low));
  const marked: Contender[] = leaders.filter((leader) => !isLowerBound(leader) && isWithinReach(leader));

  const leadingNumber = (isLowest ? Math.min : Math.max)(...contenders.map(getDisplayedNumber));
  const leading = contenders.filter((contender) => getDisplayedNumber(contender) === leadingNumber);
  if (!leading.every((contender) => marked.includes(contender))) return new Map();

  const isTied = leaders.length > 1 || contenders.some((rival) => !isTested(rival) && isWithinReach(rival));
  const text = `${isTied ? TIE_PREFIX : ''}${isLowest ? 'lowest' : 'highest'}`;
  // A wide interval can pass the test from behind a precise value that fails it. A mark would reward its lack of data.
  const unmarked = contenders.filter((contender) => !marked.includes(contender)).map(getDisplayedNumber);
  const isBehind = ({ shown: { value } }: Contender): boolean =>
    unmarked.some((rival) => (isLowest ? rival < value : rival > value));
  return new Map(marked.map((contender) => [contender.key, isBehind(contender) ? NOT_RULED_OUT : text]));
}

/**
 * Returns the contenders that are not clearly behind any other, or none if that applies to all of them. This is subset
 * selection (S. S. Gupta, "On Some Multiple Decision (Selection and Ranking) Rules", Technometrics 7, 1965). The limit
 * allows for every pair of contenders, because the data decides which of them leads.
 */
function selectLeaders(contenders: readonly TestedContender[], isLowest: boolean): TestedContender[] {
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
function isClearlyAbove(upper: TestedContender, lower: TestedContender, limit: number): boolean {
  const gap = upper.shown.value - lower.shown.value;
  return (
    gap > limit * Math.hypot(upper.error, lower.error) &&
    gap > Math.hypot(upper.shown.value - upper.shown.low, lower.shown.high - lower.shown.value)
  );
}
