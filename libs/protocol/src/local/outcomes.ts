/** The values that the coordinator of the high-level API returns. */
import { type AbortReason, type Bytes, type ProblemCode, type ScreenedResult } from '@secagg/schema';
import { type ImplausibleGroup } from '../accountability/plausibility';
import { type PublishedResult } from '../core/result/published-result';

/**
 * The coordinator's signed receipt if the contribution was accepted, or otherwise the stable error code of the check
 * that failed. `JSON.stringify` writes the receipt as base64, which `keepReceipt` accepts.
 */
export type CollectOutcome =
  | { readonly accepted: true; readonly receipt: Bytes }
  | { readonly accepted: false; readonly reason: ProblemCode; readonly message: string };

/**
 * The aggregated signal with its supporting details, or a null signal with the reason. `published` is the encoded
 * transcript, which anyone can audit. `JSON.stringify` writes it as base64, which `receiveResult` accepts.
 */
export type AggregationOutcome = (
  | (ScreenedResult<PublishedResult> & {
      readonly published: Bytes;
      /**
       * Set if every model–task pair was withheld. `message` then suggests a remedy, and `withheld` gives the reason
       * for each pair.
       */
      readonly reason?: 'all_withheld';
      readonly message?: string;
    })
  | {
      readonly signal: null;
      readonly reason: AbortReason | 'no_round' | 'committee_unavailable';
      /** With `insufficient_participants`, states the minimum that applied and how to continue. */
      readonly message?: string;
      /** Present if the round was aborted. It is absent after an early `performSecureAggregation`, whose round stays open. */
      readonly published?: Bytes;
    }
  | {
      /** The sums could not have come from honest routers. The round is finished and its privacy cost is spent. */
      readonly signal: null;
      readonly reason: 'implausible';
      readonly implausible: readonly ImplausibleGroup[];
      readonly published: Bytes;
    }
) & {
  /** The ids of the routers whose contributions were provably invalid, and are not in the sum. Absent if there are none. */
  readonly invalidSenders?: readonly string[];
};
