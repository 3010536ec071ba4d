/** `secagg service remove`, which deletes only what an installation can recreate. */
import { planSiteRemoval } from './coordinator/nginx-site';
import { TLS_DIRECTORY } from './coordinator/tls-files';
import {
  BACKUP_DIRECTORY,
  LINK,
  listUnits,
  PREFIX,
  type Role,
  type RoleName,
  ROUTER_NODE_DIRECTORY,
  SETTINGS_DIRECTORY,
} from '../system/layout';
import { type Plan } from './plan';
import { CA_FILE } from './private-ca';
import { readProperty } from '../system/systemd';
import { isInstalled, locateUnit, planSavedEdits } from './units';

const OTHER_FILES: Readonly<Record<RoleName, Readonly<Record<string, string>>>> = {
  node: { router_node_data: ROUTER_NODE_DIRECTORY },
  coordinator: { backups: BACKUP_DIRECTORY, tls_keys: TLS_DIRECTORY },
  maintainer: {},
};

export function planRemoval(plan: Plan, role: Role): void {
  const units = listUnits(role).filter((unit) => isInstalled(plan, unit));
  // The site is first, because nginx can reject its removal.
  if (role.name === 'coordinator') planSiteRemoval(plan);
  if (units.length === 0) plan.warnings.push(`the ${role.name} has no units on this machine`);
  else plan.run('systemctl', 'disable', '--now', ...units);
  for (const unit of units) {
    if (readProperty(plan.machine, unit, 'ActiveState') === 'failed') plan.run('systemctl', 'reset-failed', unit);
    if (planSavedEdits(plan, unit) !== undefined) planUnitCopy(plan, unit);
    plan.remove(locateUnit(unit));
  }
  plan.run('systemctl', 'daemon-reload');
  const retained = {
    directory: role.directory,
    settings: SETTINGS_DIRECTORY,
    drop_ins: `${locateUnit(role.service)}.d`,
    ...OTHER_FILES[role.name],
    private_ca: CA_FILE,
    package: PREFIX,
    command: LINK,
  };
  for (const [label, path] of Object.entries(retained)) if (plan.exists(path)) plan.paths[label] = path;
  if (role.name === 'node')
    plan.next = { purpose: 'if you are leaving the fleet, ask its operator to revoke the node' };
}

/** A removal must not fail because a drop-in cannot express an edit. */
function planUnitCopy(plan: Plan, unit: string): void {
  const copy = `${locateUnit(unit)}.removed`;
  plan.write(copy, plan.read(locateUnit(unit)) ?? '', 0o600);
  plan.warnings.push(`a later installation would not retain all your edits of ${unit}, so ${copy} has the whole unit`);
}
