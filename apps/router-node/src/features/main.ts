/** Lists the features that run on the main thread. */
import { startComparison } from '@secagg/node-comparison/main';
import { startSharing } from '@secagg/node-comparison/sharing/main';
import { type Feature } from '@secagg/node-feature/main';
import { startOwnComparison } from '@secagg/node-own-comparison/main';
import { startRegressions } from '@secagg/node-regressions/main';
import { startRouting } from '@secagg/node-routing/main';
import { createFeatureHost, type FeatureHostParts } from './feature-host';

/** Each name must match the name of the feature's other part in worker.ts. */
export function startFeatures(router: FeatureHostParts): Record<string, Feature> {
  const regressions = startRegressions(createFeatureHost(router, 'regressions'));
  const comparison = startComparison(createFeatureHost(router, 'comparison'), regressions.getReport);
  const sharing = startSharing(createFeatureHost(router, 'sharing'));
  return {
    sharing,
    ownComparison: startOwnComparison(createFeatureHost(router, 'ownComparison')),
    routing: startRouting(createFeatureHost(router, 'routing'), comparison.findRecommended),
    comparison,
    regressions,
  };
}
