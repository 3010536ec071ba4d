interface Range {
  readonly terms: readonly [field: number, coefficient: bigint][];
  readonly low: bigint;
  readonly high: bigint;
  readonly allowance: bigint;
}
export function deriveRanges(config: object): Range[][];
export function checkPairProofs(pairs: { proofs: boolean }, config: object): void;
