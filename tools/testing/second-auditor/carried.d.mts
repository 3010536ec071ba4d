export function checkCarried(config: object): void;
export function deriveCarryingNorm(fields: readonly object[]): bigint;
