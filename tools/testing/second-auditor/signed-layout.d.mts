interface Field {
  readonly name: string;
  readonly scale: number;
  readonly bound_units: number;
  readonly centre_units: number;
  readonly successes_only?: true;
  readonly comparison_scale?: number;
}
export function deriveFields(signed: object, isSampled: boolean): Field[];
export function decodeKnots(
  coordinates: readonly { name: string; scale: number; sum: number }[],
  sigma: number,
): Record<string, number> | undefined;
