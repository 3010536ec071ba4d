/**
 * The minimum per measure (docs/reference/fleet.md, "A minimum per measure"). It accompanies every minimum per pair, so
 * it has no option. The caps are derived with that of the pairs, in pair-minimum.ts.
 */
import { type ClusterPolicy } from '@secagg/schema';
import { describeMeasureMinimum } from '@secagg/schema/internal/layout/displayed-values';
import * as z from 'zod';
import { relyOn, type Term } from '../term';

const hasPairMinimum = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.minimum !== undefined;
const getCaps = ({ layout }: ClusterPolicy) => layout?.pairs?.minimum?.measures;
const hasMeasureMinimum = (cluster: ClusterPolicy): boolean => getCaps(cluster) !== undefined;

export const measureMinimum: Term<boolean> = {
  scope: 'layout',
  option: null,
  default: { text: 'on with a minimum per pair', choose: () => true },
  // A cluster that gains a minimum per pair also gains this one.
  retain: ({ cluster }) => hasMeasureMinimum(cluster) || !hasPairMinimum(cluster),
  write({ layout: { pairs }, before }, isOn) {
    if (isOn && pairs.minimum)
      pairs.minimum = { ...pairs.minimum, measures: (before && getCaps(before.cluster)) ?? {} };
  },
  requires: null,
  since: { release: '0.19.0', isSigned: ({ cluster }) => hasMeasureMinimum(cluster) },
  protection: {
    name: 'a minimum per measure',
    declinedBy: null,
    isMissing: ({ cluster }) => hasPairMinimum(cluster) && !hasMeasureMinimum(cluster),
    describeAddition: () => 'an optional measure of a pair now stays encrypted unless more than one router supplies it',
  },
  describe: ({ minimum }) => minimum && describeMeasureMinimum(minimum),
  wording: {
    show: ({ cluster }) => ({ 'routers per measure': hasMeasureMinimum(cluster) ? 'more than 1' : 'no minimum' }),
    warn: null,
    warnAboutChange: null,
    consent({ cluster }, { unit }) {
      if (unit !== 'request' || !hasPairMinimum(cluster)) return false;
      return hasMeasureMinimum(cluster)
        ? {
            full: [
              "A pair's quality, cost or speed remains encrypted if only your router supplies it, apart from " +
                'a noisy, capped count of its values. A second router that supplies it, or pretends to, can ' +
                'subtract its own part.',
            ],
            summary: [],
          }
        : {
            full: [
              "The policy has no minimum per measure, so an open pair reveals your router's quality, cost or speed if it alone supplies them.",
            ],
            summary: ["Sums reveal your router's quality or cost if it alone supplies them."],
          };
    },
  },
  weaker: [],
};

/** Only the option of the minimum per pair removes this one, so that term lists this value. */
export const MEASURE_RELIANCE = relyOn({
  key: 'has_measure_minimum',
  schema: z.boolean(),
  read: ({ cluster }) => hasMeasureMinimum(cluster),
  describeWeaker: (had, has) =>
    had &&
    !has &&
    "the fleet's policy no longer has a minimum per measure, so every member can read this node's quality or cost " +
      'for a pair if no other router supplies it',
});
