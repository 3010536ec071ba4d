/**
 * The coordinates from which the committee learns whether enough routers used a model–task pair, and supplied each of
 * its measures (docs/design/protocol.md, "A minimum of routers per pair" and "A minimum per measure").
 */
import { PRESENCE_MEASURES, type PresenceMeasureName } from '../signal/measures';
import { isWatchKey } from '../signal/watch-keys';
import { type FieldSpec, getFieldMeasure } from './fields';
import { type PairMinimum } from './signed-pairs';

/** Noise exceeds this many standard deviations with a probability of about 3e-5. */
export const THRESHOLD_DEVIATIONS = 4;

export interface PresenceLayout {
  readonly fields: readonly FieldSpec[];
  readonly pair_minimum?: PairMinimum | undefined;
}

export interface KeyedLayout {
  readonly keys: readonly string[];
  readonly fields: readonly FieldSpec[];
}

/** A measure that the committee decrypts only if more than one router supplied it. */
export interface GatedMeasure {
  readonly name: PresenceMeasureName;
  /** The position of the count that decides whether the measure opens, among a pair's coordinates. */
  readonly presence: number;
  /** The positions of all fields of the measure, including that count. */
  readonly offsets: readonly number[];
}

/** Returns the position of `presence` among a pair's coordinates, or -1 if the layout has no minimum. */
export const findPresence = (fields: readonly FieldSpec[]): number =>
  fields.findIndex(({ name }) => name === 'presence');

/** Readers call {@link locateGatedMeasures} for every pair of every round. */
const locatedMeasures = new WeakMap<readonly FieldSpec[], readonly GatedMeasure[]>();

/** Returns the measures that have a minimum of their own. */
export function locateGatedMeasures(fields: readonly FieldSpec[]): readonly GatedMeasure[] {
  const measures =
    locatedMeasures.get(fields) ??
    PRESENCE_MEASURES.flatMap(({ name }) => {
      const offsets = fields.flatMap((field, f) => (getFieldMeasure(field.name) === name ? f : []));
      const presence = offsets.find((f) => fields[f].as_presence ?? fields[f].name === `${name}_presence`);
      return presence === undefined ? [] : { name, presence, offsets };
    });
  locatedMeasures.set(fields, measures);
  return measures;
}

/**
 * Completes one router's vector in place, after all rows and scores have been added. It limits each request count n in
 * the presence coordinates to min(n, T), and sets the presence of each measure to its capped number of values. A cap
 * never increases the distance between two vectors, so every bound on the effect of a request remains valid.
 */
export function limitPresence(layout: PresenceLayout & KeyedLayout, vector: Float64Array): void {
  const { keys, fields, pair_minimum: minimum } = layout;
  if (!minimum) return;
  const offset = findPresence(fields);
  const limit = minimum.requests * fields[offset].scale;
  for (let i = offset; i < vector.length; i += fields.length) vector[i] = Math.min(vector[i], limit);

  for (const { name, presence, offsets } of locateGatedMeasures(fields)) {
    // The limit on scores has already capped a shared count.
    if (fields[presence].as_presence) continue;
    const counts = offsets.filter((f) => /_(samples|knot)$/.test(fields[f].name));
    const { scale } = fields[counts[0]];
    const cap = (minimum.measures?.[name] ?? 0) * scale;
    keys.forEach((key, k) => {
      const start = k * fields.length;
      const units = isWatchKey(key) ? 0 : counts.reduce((sum, f) => sum + vector[start + f], 0);
      vector[start + presence] = Math.floor((Math.min(units, cap) * fields[presence].scale) / scale);
    });
  }
}

/**
 * Returns whether the key at index `k` remained closed. Its sums are then zero except for presence, and must not be
 * read as measurements. The test also applies to a total of several rounds, none of which opened the key.
 */
export function isClosed({ keys, fields }: KeyedLayout, sums: ArrayLike<number>, k: number): boolean {
  const offset = findPresence(fields);
  return (
    offset >= 0 && !isWatchKey(keys[k]) && fields.every((_, f) => f === offset || sums[k * fields.length + f] === 0)
  );
}

/**
 * Returns the measures of the key at index `k` that remained closed. All their sums are then zero, including their
 * counts, and must not be read as measurements. Like {@link isClosed}, the test also applies to a total.
 */
export function listClosedMeasures(
  { keys, fields }: KeyedLayout,
  sums: ArrayLike<number>,
  k: number,
): PresenceMeasureName[] {
  if (isWatchKey(keys[k])) return [];
  return locateGatedMeasures(fields)
    .filter(({ offsets }) => offsets.every((f) => sums[k * fields.length + f] === 0))
    .map(({ name }) => name);
}

/** Returns the positions of the fields of {@link listClosedMeasures}, among a pair's coordinates. */
export function listClosedOffsets(layout: KeyedLayout, sums: ArrayLike<number>, k: number): number[] {
  const closed = listClosedMeasures(layout, sums, k);
  return locateGatedMeasures(layout.fields).flatMap(({ name, offsets }) => (closed.includes(name) ? offsets : []));
}

/** Returns whether a measure of the key at index `k` cannot be read, because the key or the measure remained closed. */
export const isMeasureClosed = (layout: KeyedLayout, sums: ArrayLike<number>, k: number, measure: string): boolean =>
  isClosed(layout, sums, k) || listClosedMeasures(layout, sums, k).some((name) => name === measure);

/** The presence of a measure is never pooled. It is last, so the other fields have the same positions without it. */
export const omitMeasurePresence = (fields: readonly FieldSpec[]): FieldSpec[] =>
  fields.filter(({ name }) => !name.endsWith('_presence'));
