/** Lists the settings that only a feature reads. */
import { checkComparisonSettings, comparisonSettings } from '@secagg/node-comparison/settings';
import { routingSettings } from '@secagg/node-routing/settings';

export const featureSettings = { ...routingSettings, ...comparisonSettings };

/** Checks the rules that involve several settings. */
export const checkFeatureSettings = checkComparisonSettings;
