export function deriveFields(signed: object, isSampled: boolean): object[];
export function decodeKnots(
  coordinates: readonly { name: string; scale: number; sum: number }[],
  sigma: number,
): Record<string, number> | undefined;
