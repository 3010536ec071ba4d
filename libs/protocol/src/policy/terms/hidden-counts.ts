/**
 * Keeps the counts of closed pairs and measures out of the transcript (docs/reference/fleet.md, "Hidden counts"). The
 * term accompanies every minimum per pair, so it has no option.
 */
import { type ClusterPolicy } from '@secagg/schema';
import * as z from 'zod';
import { relyOn, type Term } from '../term';

const hasPairMinimum = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.minimum !== undefined;
const hasHiddenCounts = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.minimum?.hides_counts === true;
const publishesCounts = (cluster: ClusterPolicy): boolean => hasPairMinimum(cluster) && !hasHiddenCounts(cluster);

export const hiddenCounts: Term<boolean> = {
  scope: 'layout',
  option: null,
  default: { text: 'on with a minimum per pair', choose: () => true },
  // A cluster that gains a minimum per pair also gains this term.
  retain: ({ cluster }) => !publishesCounts(cluster),
  write({ layout: { pairs } }, isOn) {
    if (isOn && pairs.minimum) pairs.minimum = { ...pairs.minimum, hides_counts: true };
  },
  requires: null,
  since: { release: '0.20.0', isSigned: ({ cluster }) => hasHiddenCounts(cluster) },
  protection: {
    name: 'hidden counts of encrypted pairs',
    declinedBy: null,
    isMissing: ({ cluster }) => publishesCounts(cluster),
    describeAddition: () =>
      'only the coordinator and the committee now see the count of a pair or a measure that stays encrypted',
  },
  describe: null,
  wording: {
    show: ({ cluster }) => ({
      'counts of encrypted pairs': hasHiddenCounts(cluster) ? 'hidden' : hasPairMinimum(cluster) ? 'published' : 'none',
    }),
    warn: null,
    warnAboutChange: null,
    consent({ cluster }, { unit }) {
      if (unit !== 'request' || !hasPairMinimum(cluster)) return false;
      return hasHiddenCounts(cluster)
        ? {
            full: [
              'The count of an encrypted pair or measure is not published, but the coordinator and the members that ' +
                'sit on the committee see it. If your node misses a round, they can learn which encrypted pairs it uses.',
            ],
            summary: ['The coordinator and the committee see noisy counts of encrypted pairs.'],
          }
        : {
            full: [
              'The policy publishes the count of an encrypted pair or measure. If your node misses a round, every ' +
                'reader can learn which encrypted pairs it uses.',
            ],
            summary: ['Every reader sees noisy counts of encrypted pairs.'],
          };
    },
  },
  weaker: [],
};

/** This term has no option, so the minimum per pair lists this value. */
export const HIDDEN_COUNTS_RELIANCE = relyOn({
  key: 'hides_counts',
  schema: z.boolean(),
  read: ({ cluster }) => hasHiddenCounts(cluster),
  describeWeaker: (hid, hides) =>
    hid &&
    !hides &&
    "the fleet's policy no longer hides the counts of pairs that few routers use, so every reader can learn which of " +
      'them this node uses if it misses a round',
});
