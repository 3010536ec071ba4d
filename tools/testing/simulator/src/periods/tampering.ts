import { type RoundPlan } from '@secagg/protocol/internal';

export const tampering: {
  /** The patched coordinator applies this plan to every announcement, and skips its own checks. */
  plan?: Partial<RoundPlan> | undefined;
  /** While this is set, no party compares a round's layout with the policy. */
  skipsLayoutCheck?: boolean;
} = {};
