/** Lists the settings that only a feature reads. */
import { checkComparisonSettings, comparisonSettings } from '@secagg/node-comparison/settings';
import { parentSettings, routingSettings } from '@secagg/node-routing/settings';

export const featureSettings = { ...routingSettings, ...comparisonSettings, ...parentSettings };

/** Checks the rules that involve several settings. */
export const checkFeatureSettings = checkComparisonSettings;
