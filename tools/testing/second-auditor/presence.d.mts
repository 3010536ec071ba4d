export function deriveThreshold(config: object, size: number): bigint;
