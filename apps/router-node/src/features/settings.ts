/** Lists the settings that only a feature reads. */
import { checkComparisonSettings, comparisonSettings } from '@secagg/node-comparison/settings';
import { parentSettings, routingSettings } from '@secagg/node-routing/settings';

/** The default of `scoredShare`. The core declares that setting, because the trial's draw depends on it. */
export { SCORED_SHARE } from '@secagg/priors/internal/trial/draw';
/** The default of `maxCostRatio`, which the core declares for the same reason. */
export { INITIAL_MAX_COST_RATIO } from '@secagg/node-routing/settings';

export const featureSettings = { ...routingSettings, ...comparisonSettings, ...parentSettings };

/** Checks the rules that involve several settings. */
export const checkFeatureSettings = checkComparisonSettings;
