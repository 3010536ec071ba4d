/** Treats the quality or cost of a pair as absent if its count is 0, or if its mean is NaN, the result of 0 / 0. */
import { type DeclaredMeasures } from './declared-measures';
import { OPTIONAL_MEASURES } from './measures';

type Fields = Record<string, unknown>;
type OptionalMeasure = (typeof OPTIONAL_MEASURES)[number];

/** A mean that should have had a value, according to its count or to the owner's declaration. */
export interface LostMean {
  readonly key: string;
  readonly field: OptionalMeasure['mean'];
}

export const isRecord = (value: unknown): value is Fields =>
  Object.prototype.toString.call(value) === '[object Object]';

/** JSON has no NaN, so Python's bare word arrives as a string. */
const isNotANumber = (value: unknown): boolean => value === 'NaN' || Number.isNaN(value);

const isPositive = (value: unknown): boolean => typeof value === 'number' && value > 0;

const isEmpty = (entry: Fields, { mean, count }: OptionalMeasure): boolean =>
  entry[count] === 0 || isNotANumber(entry[mean]);

function isLost(entry: Fields, { mean, count }: OptionalMeasure, isDeclared: boolean): boolean {
  // JavaScript's JSON.stringify writes NaN as null, and other libraries omit a field that is null.
  const isNullOrNaN = entry[mean] === null || isNotANumber(entry[mean]);
  if (isDeclared) return entry[count] !== 0 && (isNullOrNaN || entry[mean] === undefined);
  return isNullOrNaN && isPositive(entry[count]);
}

/**
 * Removes the mean and the count of each empty measure from an unvalidated signal, which it does not modify. The mean
 * must not remain, because a declaration would give a placeholder such as 0 the weight of all requests.
 */
export function removeEmptyMeasures(
  value: unknown,
  declared: DeclaredMeasures['signalMeasures'] = [],
): { readonly input: unknown; readonly lost: readonly LostMean[] } {
  const lost: LostMean[] = [];
  if (!isRecord(value) || !isRecord(value.reward_signals)) return { input: value, lost };
  const changed: [string, Fields][] = [];
  for (const [key, entry] of Object.entries(value.reward_signals)) {
    if (!isRecord(entry)) continue;
    for (const measure of OPTIONAL_MEASURES)
      if (isLost(entry, measure, declared.includes(measure.policyName))) lost.push({ key, field: measure.mean });
    const empty = OPTIONAL_MEASURES.filter((measure) => isEmpty(entry, measure));
    if (empty.length === 0) continue;
    const removed = new Set<string>(empty.flatMap(({ mean, count }) => [mean, count]));
    changed.push([key, Object.fromEntries(Object.entries(entry).filter(([name]) => !removed.has(name)))]);
  }
  if (changed.length === 0) return { input: value, lost };
  return { input: { ...value, reward_signals: { ...value.reward_signals, ...Object.fromEntries(changed) } }, lost };
}
