export function deriveThreshold(config: object, size: number): bigint;
export function deriveMeasureThreshold(config: object, size: number, measure: string): bigint;
export function applyMinimums(config: object, size: number, total: number[], pieces: bigint[][]): number[];
