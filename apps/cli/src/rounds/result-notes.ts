/** Selects the notes below the table of a result. Each explains something that the table shows or lacks. */
import { type PublishedSignal } from '@secagg/client';
import { type DecodedSums, type RoundLayout, type Withheld } from '@secagg/schema';
import {
  CAP_NOTE,
  capsLatency,
  describeClosedPairs,
  type DisplayedValue,
  LIMITED_NOTE,
  listPublishedKeys,
  LOWER_BOUND_NOTE,
  RANGE_NOTE,
} from '@secagg/schema/internal/layout/displayed-values';
import { carriesTotals } from '@secagg/schema/internal/layout/fields';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { listMeasureNotes } from '@secagg/schema/internal/layout/measure-notes';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { type Quantity } from '@secagg/schema/internal/signal/quantities';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { ROWS_PER_LOCAL_NODE } from '../node/node-directory';

export type Layout = Pick<RoundLayout, 'fields' | 'input' | 'max_requests_per_router' | 'max_requests_per_pair'>;

type ExplainedResult = DecodedSums & Pick<PublishedSignal, 'latency_of'>;

export interface Table {
  readonly columns: readonly Quantity[];
  /** The cells of each row. A cell is undefined if the table shows a dash. */
  readonly cells: readonly (readonly (DisplayedValue | undefined)[])[];
}

/** This is one week at the default interval. */
const SUGGESTED_ROUNDS = 7;
/** At the default interval, this includes the latest attempt of every carried value. */
const ROUNDS_PER_LONG_SPAN = 28;
const MAX_MODELS_SHOWN = 20;

const isGeneral = (key: string): boolean => splitKey(key).task === GENERAL_TASK;
const lacksRequests = ({ reason }: Withheld): boolean => reason === 'noise' || reason === 'no_samples';
const listKeys = (served: DecodedSums): string[] => [
  ...new Set([...listPublishedKeys(served), ...served.withheld.map(({ key }) => key)]),
];

/** Returns the notes, starting with those that have a remedy. */
export function listResultNotes(served: PublishedSignal, layout: Layout, table: Table): string[] {
  const withheld = omitUnusedGeneral(served);
  const closed = describeClosedPairs(served);
  return [
    ...(table.cells.length === 0 ? describeCatalogue(served) : []),
    ...(suggestLongSpan(served, layout) ?? suggestPooling(served, withheld)),
    ...describeWithheldPairs(withheld),
    ...(closed ? [closed] : []),
    ...listMeasureNotes(served),
    ...(hasCarried(served) ? ['A carried value includes earlier rounds in which it stayed encrypted.'] : []),
    ...describeSkippedRounds(served),
    ...(table.cells.length > 0 ? explainCells(served, layout, table) : []),
  ];
}

export function describeSkippedRounds({ pooled }: PublishedSignal): string[] {
  const skipped = (pooled?.skipped ?? []).map(({ round }) => round);
  return skipped.length > 0
    ? [`Rounds not pooled because of other settings or missing sums: ${skipped.join(', ')}.`]
    : [];
}

/** Every signed catalogue has the task `general`, even if its operator listed only other tasks and no router uses it. */
function omitUnusedGeneral(served: PublishedSignal): readonly Withheld[] {
  const isUsed = listPublishedKeys(served).some(isGeneral) || listKeys(served).every(isGeneral);
  return served.withheld.filter((entry) => isUsed || !isGeneral(entry.key) || !lacksRequests(entry));
}

/** A result cannot distinguish a lack of traffic from traffic under other names. */
function describeCatalogue(served: PublishedSignal): string[] {
  const models = [...new Set(listKeys(served).map((key) => splitKey(key).model))].sort();
  if (models.length === 0) return [];
  return [
    `Only the catalogue's models count: ${formatShortList(models, MAX_MODELS_SHOWN)}. ` +
      '`secagg names` shows the names that a node has received since its last round.',
  ];
}

function suggestPooling({ pooled, signal, details }: PublishedSignal, withheld: readonly Withheld[]): string[] {
  // Pooling reduces the noise, but cannot restore the values that the routers clipped.
  const improvesWithRounds = (entry: Withheld): boolean =>
    lacksRequests(entry) ||
    (entry.reason === 'lower_bound' && !Object.hasOwn(details[entry.key]?.clipped ?? {}, entry.measure ?? ''));
  if (pooled || signal.aggregation_round === 1 || !withheld.some(improvesWithRounds)) return [];
  return [
    `Add --rounds ${SUGGESTED_ROUNDS} to \`round result\` to pool recent rounds, which withholds fewer values and costs no budget.`,
  ];
}

function suggestLongSpan({ signal, withheld, pooled }: PublishedSignal, { fields }: Layout): string[] | undefined {
  const isRetried = ({ reason, measure }: Withheld): boolean =>
    reason === 'few_routers' || (reason === 'few_suppliers' && measure === 'quality_score');
  const rounds = pooled?.rounds.length ?? 1;
  if (
    !carriesTotals(fields) ||
    !withheld.some(isRetried) ||
    rounds >= Math.min(ROUNDS_PER_LONG_SPAN, signal.aggregation_round)
  )
    return undefined;
  return [
    'An encrypted pair or quality is tried again after one or four weeks. ' +
      `\`round result --rounds ${ROUNDS_PER_LONG_SPAN}\` includes those attempts, and costs no budget.`,
  ];
}

const hasCarried = ({ details }: DecodedSums): boolean =>
  Object.values(details).some(({ spans }) => spans?.requests?.is_carried ?? spans?.scores?.is_carried);

function describeWithheldPairs(withheld: readonly Withheld[]): string[] {
  const counts = new Map<string, number>();
  for (const entry of withheld) {
    const cause = lacksRequests(entry) ? 'too few requests' : entry.reason;
    if (entry.measure === undefined && entry.reason !== 'few_routers') counts.set(cause, (counts.get(cause) ?? 0) + 1);
  }
  return [...counts].map(
    ([cause, count]) => `${count} model–task ${count === 1 ? 'pair is' : 'pairs are'} withheld: ${cause}.`,
  );
}

/** Returns the notes on how to read the cells of a table. */
export function explainCells(served: ExplainedResult, layout: Layout, { columns, cells }: Table): string[] {
  const shown = columns.filter((_, c) => cells.some((row) => row[c]));
  const hasLatency = shown.some(({ measure }) => measure === 'latency');
  const countColumn = columns.findIndex(({ name }) => name === 'total_samples');
  const counts = cells.flatMap((row) => row[countColumn] ?? []);
  const dash = cells.flat().includes(undefined) ? ' A dash indicates a value that is withheld or not collected.' : '';
  return [
    `Margins and ranges are 95% intervals.${dash}`,
    ...describeLimit(layout, counts, listKeys(served).length),
    ...(hasLatency && served.latency_of === 'successes' ? ['Latency covers only successful requests.'] : []),
    ...(cells.flat().some((cell) => cell?.high === Infinity) ? [LOWER_BOUND_NOTE] : []),
    ...(capsLatency(served) ? [CAP_NOTE] : []),
    ...(cells.flat().some((cell) => cell?.unlimited) ? [LIMITED_NOTE] : []),
    ...(cells.flat().some((cell) => cell?.is_range) ? [RANGE_NOTE] : []),
    ...shown.flatMap(({ note }) => note ?? []),
  ];
}

/**
 * Describes the limit on each router's requests, if the counts are high enough for one router to have reached it. A
 * transcript does not reveal a node's own limit, so this assumes the lowest initial value, divided among the pairs.
 */
function describeLimit(layout: Layout, counts: readonly DisplayedValue[], pairs: number): string[] {
  const { max_requests_per_pair: perPair, max_requests_per_router: perRouter } = layout;
  // A node's own limit does not apply to signals.
  const hasOwnLimit = layout.input !== 'signals';
  const ownLimit = hasOwnLimit ? ROWS_PER_LOCAL_NODE : Infinity;
  const mayBeReached = perPair
    ? counts.some(({ high }) => high >= Math.min(perPair, ownLimit / pairs))
    : counts.reduce((sum, { high }) => sum + high, 0) >= Math.min(perRouter, ownLimit);
  if (!mayBeReached) return [];
  const limit = `${(perPair ?? perRouter).toLocaleString('en')} requests per ${perPair ? 'pair and round' : 'round'}`;
  const own = hasOwnLimit ? ', or fewer with its own settings' : '';
  return [`Each router counts at most ${limit}${own}, so busy routers and hours can weigh less than in the traffic.`];
}
