import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';

export const tampering: {
  /** The patched coordinator applies this plan to every announcement, and skips its own checks. */
  plan?: Partial<RoundPlan> | undefined;
  /** While this is set, no party compares a round's layout with the policy. */
  skipsLayoutCheck?: boolean;
  /** While this is set, a node carries whatever it has of a span and retains it, and no party counts the carriers. */
  skipsCarryChecks?: boolean;
  /** While this is set, the coordinator does not wait for the end of a week before it tries a value again. */
  carriesImmediately?: boolean;
} = {};
