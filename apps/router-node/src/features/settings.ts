/** Lists the settings that only a feature reads. */
import { routingSettings } from '@secagg/node-routing/settings';

export const featureSettings = { ...routingSettings };
