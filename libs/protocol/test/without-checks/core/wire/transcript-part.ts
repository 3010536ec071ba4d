/** With `sum.recomputed` disabled, the published sum is trusted. */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { SecaggError, type Transcript } from '@secagg/schema';
import { sameBytes } from '../../../../src/core/wire/documents';
import { isSwitchedOff } from '../../../support/disabled-checks';

export function checkSum(sum: WordSum, group: number, published: Transcript['sums']): void {
  const index = published.findIndex((entry) => entry.group === group);
  const recomputed = sum.toPacked();
  if (index >= 0 && sameBytes(published[index].words, recomputed)) return;
  if (!isSwitchedOff('sum.recomputed'))
    throw new SecaggError('recovery_failed', `the published sum of group ${group} does not match the recomputed sum`, {
      part: `sums[${index}]`,
      check: 'sum.recomputed',
    });
  const itself = new WordSum(sum.dimension, sum.bits);
  itself.addPacked(recomputed);
  sum.subtract(itself);
  sum.addPacked(published[index].words);
}
