/** Lists the features that run on the observation store's thread. */
import { openSharing } from '@secagg/node-comparison/sharing/worker';
import { openComparison } from '@secagg/node-comparison/worker';
import { openOwnComparison } from '@secagg/node-own-comparison/worker';
import { openRegressions } from '@secagg/node-regressions/worker';
import { openRouting } from '@secagg/node-routing/worker';
import { type OpenFeatures } from '../worker/store-parts';

export const openFeatures: OpenFeatures = (host, config) => {
  const routing = openRouting(host, config);
  return {
    routing,
    ownComparison: openOwnComparison(host, routing.readPart),
    comparison: openComparison(host, config),
    sharing: openSharing(host, config),
    regressions: openRegressions(host),
  };
};
