/** Completes the week's table with older values, and dates the values that do not match the table's period. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type ValueSpan } from '@secagg/schema';
import { describeCarriedSpans, findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { type OlderValue } from '@secagg/schema/internal/layout/older-values';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { formatDate } from '../parts/format';
import { type TotalErrors } from './leaders';

type OlderValues = NonNullable<PublishedSignal['pooled']>['older'];

/**
 * Sets a result's older values to those that it lacks, and no longer lists them as withheld.
 * @param available the older values of a longer pool, or undefined to show none
 */
export function addOlderValues(result: PublishedSignal, available: OlderValues = {}): PublishedSignal {
  if (!result.pooled) return result;
  const older: OlderValues = {};
  for (const [key, values] of Object.entries(available)) {
    const entry = findEntry(result, key);
    if (!entry && values.requests) older[key] = values;
    else if (entry && entry.quality_score === undefined && values.scores) older[key] = { scores: values.scores };
  }
  const withheld = result.withheld.filter(
    ({ key, measure }) => !(older[key]?.requests ?? (measure === 'quality_score' && older[key]?.scores)),
  );
  return { ...result, withheld, pooled: { ...result.pooled, older } };
}

/** @param result the output of {@link addOlderValues} */
export const findOlderValue = (
  { pooled }: PublishedSignal,
  key: string,
  quantity: DisplayedQuantity,
): OlderValue | undefined => pooled?.older?.[key]?.[quantity === 'quality_score' ? 'scores' : 'requests'];

export function listTotalErrors(result: PublishedSignal | undefined): TotalErrors {
  const { pairs = {}, older = {} } = result?.pooled ?? {};
  const errors = Object.keys({ ...pairs, ...older }).map((key) => {
    const { requests, scores } = older[key] ?? {};
    return [key, { ...pairs[key]?.total_errors, ...requests?.total_errors, ...scores?.total_errors }] as const;
  });
  return Object.fromEntries(errors);
}

/** An older value always has dates, as if it were carried. Without a period, it has the day of its round. */
const toSpan = (older: OlderValue | undefined): Omit<ValueSpan, 'rounds'> | undefined =>
  older && { from: older.timestamp, to: older.timestamp, ...older.span, is_carried: true };

/** Returns the days of a row, and those of its quality if they differ. */
export function describeDates(
  result: PublishedSignal | undefined,
  key: string,
): ReturnType<typeof describeCarriedSpans> {
  const older = result?.pooled?.older?.[key];
  const spans = result?.details[key]?.spans;
  return describeCarriedSpans(
    toSpan(older?.requests) ?? spans?.requests,
    toSpan(older?.scores) ?? spans?.scores,
    (time) => formatDate(time, 'short'),
  );
}
