/** The fields of a contribution header that the public verification reads, together with the ciphertext. */
export interface ProofHeader {
  readonly config_hash: Buffer;
  readonly router: string;
  readonly commitments_digest: Buffer;
  readonly proof: { readonly part_digests: readonly Buffer[]; readonly share_digests: readonly Buffer[] };
  readonly ciphertext: Buffer;
}
interface ProofShape {
  readonly statement: { readonly digitCount: number; read(words: readonly bigint[]): { output: bigint[] } };
  readonly partWords: readonly number[];
  readonly maskedWords: number;
  readonly shareWords: number;
}
export function describeProof(config: object): ProofShape;
export function drawChallenges(header: ProofHeader): object;
export function applyQuery(shape: ProofShape, challenges: object, words: readonly bigint[]): bigint[][];
