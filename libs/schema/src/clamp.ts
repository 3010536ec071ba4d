/** Limits a value to the range from `min` to `max`. NaN remains NaN. */
export function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
