/** The units, users and paths of an installation. They must agree with the files in deploy/systemd. */
import { fileURLToPath } from 'node:url';
import { INSTALLED_NODE_DIRECTORY } from '@secagg/host/gateway-lines';
import { readLimitedFile } from '@secagg/host/limited-read';
import { DEPLOY_URL } from '../base/deploy-files';

export { BACKUP_DIRECTORY } from '@secagg/host/backups/backup-timer';

export const PREFIX = '/opt/secagg';
export const EXECUTABLE = `${PREFIX}/bin/secagg`;
export const LINK = '/usr/local/bin/secagg';
/** The `PATH` of cron, and that of sudo on RHEL, lack /usr/local/bin. */
export const SYSTEM_LINK = '/usr/bin/secagg';
export const SETTINGS_DIRECTORY = '/etc/secagg';
export const COORDINATOR_SETTINGS = `${SETTINGS_DIRECTORY}/coordinator.json`;
export const JOIN_VARIABLES = `${SETTINGS_DIRECTORY}/join.env`;
export const MONITOR_TOKENS = {
  coordinator: `${SETTINGS_DIRECTORY}/coordinator-monitor.key`,
  node: `${SETTINGS_DIRECTORY}/monitor.key`,
};
export const UNIT_DIRECTORY = '/etc/systemd/system';
export const BACKUP_SERVICE = 'secagg-backup.service';
export const BACKUP_TIMER = 'secagg-backup.timer';
/** Runs a node whose keys the operator has distributed without an invitation. */
export const ROUTER_NODE_UNIT = 'secagg-router-node.service';
export const ROUTER_NODE_DIRECTORY = '/var/lib/secagg-router-node';
export const ROUTER_NODE_SETTINGS = `${SETTINGS_DIRECTORY}/router-node.json`;
/** The coordinator's user until 0.19.0, which is now only the node's. */
export const FORMER_USER = 'secagg';

export const ROLE_NAMES = ['node', 'coordinator', 'maintainer'] as const;
export type RoleName = (typeof ROLE_NAMES)[number];

export interface Role<Name extends RoleName = RoleName> {
  readonly name: Name;
  readonly user: string;
  readonly directory: string;
  readonly service: string;
  /** The units that are installed next to the service. */
  readonly otherUnits: readonly string[];
}

export const ROLES: { readonly [Name in RoleName]: Role<Name> } = {
  coordinator: {
    name: 'coordinator',
    user: 'secagg-coordinator',
    directory: '/var/lib/secagg-coordinator',
    service: 'secagg-coordinator.service',
    otherUnits: [BACKUP_TIMER, BACKUP_SERVICE],
  },
  node: {
    name: 'node',
    user: 'secagg',
    directory: INSTALLED_NODE_DIRECTORY,
    service: 'secagg-join.service',
    otherUnits: [ROUTER_NODE_UNIT],
  },
  maintainer: {
    name: 'maintainer',
    user: 'secagg-maintainer',
    directory: '/var/lib/secagg-maintainer',
    service: 'secagg-maintainer.service',
    otherUnits: [],
  },
};

export const listUnits = ({ service, otherUnits }: Role): string[] => [service, ...otherUnits];

/** Returns true if `ProtectHome` or `PrivateTmp` hides the path from the services. */
export const isHiddenFromServices = (path: string): boolean => /^\/(home|root|run\/user|tmp|var\/tmp)\//.test(path);

/** Reads a file in the package's directory `deploy`. */
export const readShipped = (name: string): string =>
  readLimitedFile(fileURLToPath(new URL(name, DEPLOY_URL))).toString();
