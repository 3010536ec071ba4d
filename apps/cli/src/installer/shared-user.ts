/** The node and the coordinator run as the same user, so one machine does not separate them. */
import { COORDINATOR_SETTINGS, JOIN_VARIABLES, type RoleName, ROLES, SETTINGS_DIRECTORY } from '../system/layout';
import { type Plan } from './plan';
import { isInstalled } from './units';

/**
 * Looks for settings, because a machine that was set up by hand has the units of every role. A removed node still
 * counts, because its keys remain.
 * @param added the role that the plan installs
 */
export function warnOfSharedUser(plan: Plan, added: RoleName | undefined): void {
  const hasNode = [JOIN_VARIABLES, `${SETTINGS_DIRECTORY}/router-node.json`].some((path) => plan.exists(path));
  const hasCoordinator = plan.exists(COORDINATOR_SETTINGS) && isInstalled(plan, ROLES.coordinator.service);
  if (added !== 'maintainer' && (hasNode || added === 'node') && (hasCoordinator || added === 'coordinator'))
    plan.warnings.push(
      `this machine has both a node and the coordinator, which share the user ${ROLES.node.user}, so the coordinator ` +
        "can read the node's keys and observations; to separate them, run the node on another machine",
    );
}
