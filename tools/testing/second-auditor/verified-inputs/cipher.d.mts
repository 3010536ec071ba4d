import type { ProofHeader } from './proof.mjs';

export function createVerifiedCipher(
  config: object,
  committee: { readonly pieces: readonly number[] },
): {
  open(bytes: Buffer, what: string): bigint[];
  openPiece(bytes: Buffer, what: string): bigint[];
  verify(header: ProofHeader, words: readonly bigint[], what: string): void;
  total(ciphertexts: readonly bigint[][], pieces: readonly bigint[][]): Float64Array;
};
