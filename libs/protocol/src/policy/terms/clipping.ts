/** The counts that show whether routers clipped the values of their signals (docs/reference/measures.md, "Clipped values"). */
import { type ClusterPolicy } from '@secagg/schema';
import { type Term } from '../term';
import { POOLING_ENDS } from '../wording';

const hasSignals = ({ layout }: ClusterPolicy): boolean => layout?.pairs !== undefined && layout.input === 'signals';
const countsClipping = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.counts_clipping === true;

export const clipping: Term<boolean> = {
  scope: 'layout',
  option: null,
  default: { text: 'on with --input signals', choose: () => true },
  // A cluster that switches to signals also gains the counts.
  retain: ({ cluster }) => countsClipping(cluster) || !hasSignals(cluster),
  write: ({ layout }, isOn) => (layout.pairs.countsClipping = isOn),
  requires: null,
  since: { release: '0.19.0', isSigned: ({ cluster }) => countsClipping(cluster) },
  protection: {
    name: 'counts of clipped values',
    declinedBy: null,
    isMissing: ({ cluster }) => hasSignals(cluster) && !countsClipping(cluster),
    describeAddition: () => 'a mean latency or cost is now only a lower bound if the routers clip many of its values',
  },
  describe: null,
  wording: {
    show: ({ cluster }) => ({ 'clipped values': countsClipping(cluster) ? 'counted' : 'not counted' }),
    warn: null,
    warnAboutChange: (before, after) => [
      hasSignals(before) && hasSignals(after) && countsClipping(before) !== countsClipping(after) && POOLING_ENDS,
    ],
    consent: null,
  },
  weaker: [],
};
