/** Without `timing.poll`, the next poll is delayed until the contribution is prepared. */
import * as shipped from '../../../../src/rounds/join-round';
import { isSwitchedOff } from '../../../../../../libs/protocol/test/support/disabled-checks';

export const enterRound: typeof shipped.enterRound = async (...args) => {
  const entered = await shipped.enterRound(...args);
  if (isSwitchedOff('timing.poll')) await entered.preparation.catch(() => undefined);
  return entered;
};
