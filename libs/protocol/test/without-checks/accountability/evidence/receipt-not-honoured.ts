/** With `receipt.honoured` disabled, every receipt counts as honoured. */
import { type Signed } from '@secagg/schema';
import { isSwitchedOff } from '../../../support/disabled-checks';

export const isHonoured = (receipt: Signed | undefined, isListed: boolean): boolean =>
  receipt === undefined || isListed || isSwitchedOff('receipt.honoured');
