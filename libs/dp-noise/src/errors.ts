/** The stable error codes of this library. */
export type DpNoiseErrorCode =
  /** An argument is outside its documented range. */
  | 'invalid'
  /** A variance is malformed or outside the range that the sampler supports. */
  | 'variance_out_of_range'
  /** A sample does not fit in 32 bits. The probability is below 2^-2900 for every supported variance. */
  | 'noise_out_of_range'
  /** The standard deviation of a share is below 1/2, which the privacy proof does not cover. */
  | 'noise_too_narrow'
  /** The noise shares have so little variance that their sum is not close enough to a discrete Gaussian. */
  | 'tau_not_negligible'
  /** No contribution remains after subtracting the assumed colluders. */
  | 'no_honest_contribution'
  /** A release costs more than remains of the privacy budget. */
  | 'budget_exhausted'
  /** A ledger event is not valid in the current state. */
  | 'illegal_event';

/**
 * The error type of this library. The `code` is stable, but the message may change.
 * @example
 * ```ts
 * import { DpNoiseError, PrivacyBudget } from '@secagg/dp-noise';
 *
 * try {
 *   new PrivacyBudget({ epsilon: 1 }).spend({ epsilon: 2 });
 * } catch (error) {
 *   if (error instanceof DpNoiseError) console.log(error.code); // budget_exhausted
 * }
 * ```
 */
export class DpNoiseError extends Error {
  override readonly name = 'DpNoiseError';

  constructor(
    readonly code: DpNoiseErrorCode,
    message: string,
    readonly details: Readonly<Record<string, unknown>> = {},
  ) {
    super(message);
  }
}
