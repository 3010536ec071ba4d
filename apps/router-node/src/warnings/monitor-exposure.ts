/** Notes that the monitor port shows results that only the fleet's members may read. */
import { type Problem } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { type Config, named } from '../config';

export function checkMonitorExposure(config: Config, view: FleetView | undefined): Problem[] {
  const isOpen = config.monitorPort !== undefined && config.monitorTokenFile === undefined;
  if (!isOpen || view?.policy.readers !== 'members') return [];
  return [
    {
      reason: 'monitor_shows_results',
      detail: "only members may read this fleet's results, but any client that reaches the monitor port can read them",
      action: `set ${named('monitorTokenFile')}, and give that token to Prometheus if it runs on another machine`,
      severity: 'note',
    },
  ];
}
