/** With `vote.undivided` disabled, a member that is asked to abort a round is no longer asked to vote `ready`. */
import * as original from '../../../../src/core/coordinator/work';
import { isSwitchedOff } from '../../../support/disabled-checks';

export const workFor: typeof original.workFor = (...args) => {
  const work = original.workFor(...args);
  if (!isSwitchedOff('vote.undivided')) return work;
  const aborting = work.items.flatMap((item) => (item.kind === 'abort' ? [item.round] : []));
  return { ...work, items: work.items.filter((item) => item.kind !== 'vote' || !aborting.includes(item.round)) };
};
