/** Notes that the monitor port shows results that only the fleet's members may read. */
import { type Condition } from '@secagg/conditions';
import { type FleetView } from '@secagg/protocol/internal';
import { type Config } from '../config';
import { monitorShowsResults } from './network-conditions';

export function checkMonitorExposure(config: Config, view: FleetView | undefined): Condition[] {
  const isOpen = config.monitorPort !== undefined && config.monitorTokenFile === undefined;
  return isOpen && view?.policy.readers === 'members' ? [monitorShowsResults()] : [];
}
