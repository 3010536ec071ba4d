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
/** Each challenge is an element of the extension field, and consists of three words. */
type Challenges = Readonly<Record<'r' | 'sigma' | 't1' | 'mu' | 't2' | 'chi', readonly bigint[]>>;
export function describeProof(config: object): ProofShape;
export function drawChallenges(header: ProofHeader): Challenges;
export function applyQuery(shape: ProofShape, challenges: Challenges, words: readonly bigint[]): bigint[][];
