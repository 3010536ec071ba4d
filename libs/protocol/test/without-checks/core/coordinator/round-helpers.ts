/** With `vote.undivided` disabled, the coordinator requests an abort even if the abort can no longer reach a quorum. */
import * as original from '../../../../src/core/coordinator/round-helpers';
import { type RoundState } from '../../../../src/core/coordinator/state';
import { isSwitchedOff } from '../../../support/disabled-checks';

export const canAbort = (round: RoundState): boolean => isSwitchedOff('vote.undivided') || original.canAbort(round);
