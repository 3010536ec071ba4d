import { type RoundPlan } from '@secagg/protocol/internal';

/** While `plan` is set, the patched coordinator applies it to every announcement and skips its own checks. */
export const tampering: { plan?: Partial<RoundPlan> | undefined } = {};
