/** The types that the vector files share. Each generator declares the format of its own cases. */

/** Bytes in lower-case hexadecimal. */
export type Hex = string;

export interface VectorFile<Case> {
  /** Explains the file's fields to the author of another implementation. */
  readonly about: string;
  readonly cases: readonly Case[];
}

/** Identifies the round from which keystreams are derived. */
export interface RoundFields {
  readonly suite: string;
  readonly fleet: string;
  readonly cluster: string;
  readonly round: number;
  readonly config_hash: Hex;
}

/** One router's vector, the seeds of its pieces, and the resulting ciphertext. */
export interface Contribution {
  readonly router: string;
  readonly values: readonly number[];
  readonly seeds: readonly Hex[];
  readonly ciphertext: Hex;
}
