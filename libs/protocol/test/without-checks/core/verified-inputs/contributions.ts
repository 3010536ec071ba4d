/** Replacements for the steps that protect verified inputs without rejecting anything. */
import * as original from '../../../../src/core/verified-inputs/contributions';
import { isSwitchedOff } from '../../../support/disabled-checks';

/** With `box.bound` disabled, a box opens under a header with any proof. */
export const bindToProof: typeof original.bindToProof = (aad, ...rest) =>
  isSwitchedOff('box.bound') ? aad : original.bindToProof(aad, ...rest);

/** With `input.shares` disabled, a member confirms every verifier share. */
export const disputeShares: typeof original.disputeShares = (...args) =>
  isSwitchedOff('input.shares') ? undefined : original.disputeShares(...args);
