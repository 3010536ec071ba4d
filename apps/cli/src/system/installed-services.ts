/** Finds the services that systemd runs on this machine. It trusts only files that root controls. */
import { existsSync, lstatSync } from 'node:fs';
import {
  COORDINATOR_SETTINGS,
  FORMER_USER,
  JOIN_VARIABLES,
  type Role,
  ROLES,
  ROUTER_NODE_DIRECTORY,
  ROUTER_NODE_SETTINGS,
  ROUTER_NODE_UNIT,
  UNIT_DIRECTORY,
} from './layout';
import { getLocalMachine } from './local-machine';
import { type Account, type Machine } from './machine';
import { computeVariables, showUnit, VARIABLE_PROPERTIES } from './unit-variables';
import { withRightsOf } from './path-control';

/** The part of the operating system that the selection of a service needs. */
export type Host = Pick<Machine, 'variables' | 'at' | 'run' | 'actAs'> & { readonly uid: number };

export const getLocalHost = (): Host => ({ ...getLocalMachine(), uid: process.getuid?.() ?? -1 });

/** A deleted working directory must fail only the commands that look for a target in it. */
export function getWorkingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return '.';
  }
}

interface Layout extends Role {
  /** The file or directory that distinguishes a service from a unit that is only prepared. */
  readonly evidence: string;
}

const LAYOUTS: readonly Layout[] = [
  { ...ROLES.maintainer, evidence: `${ROLES.maintainer.directory}/fleet` },
  { ...ROLES.coordinator, evidence: COORDINATOR_SETTINGS },
  { ...ROLES.node, otherUnits: [], evidence: JOIN_VARIABLES },
  {
    ...ROLES.node,
    service: ROUTER_NODE_UNIT,
    otherUnits: [],
    directory: ROUTER_NODE_DIRECTORY,
    evidence: ROUTER_NODE_SETTINGS,
  },
];

export interface Service extends Role {
  readonly account: Account;
  /** False if the unit is only prepared, or if it has been removed and only its directory remains. */
  readonly isInstalled: boolean;
  /** The variables of the unit's process, or undefined if systemd does not respond to this user. */
  readonly variables: Readonly<Record<string, string>> | undefined;
}

const hasUnit = (host: Host, { service }: Role): boolean => existsSync(host.at(`${UNIT_DIRECTORY}/${service}`));
const hasFiles = (host: Host, layout: Role): boolean => hasUnit(host, layout) || existsSync(host.at(layout.directory));

/** Lists the services whose unit or directory exists. Their `directory` is a path on the host. */
export function listServices(host: Host): Service[] {
  const found = LAYOUTS.filter((layout) => hasFiles(host, layout)).flatMap((layout) => {
    const unit = showUnit(host, layout.service, ['LoadState', 'User', 'Group', ...VARIABLE_PROPERTIES]);
    const isLoaded = unit?.LoadState?.[0] === 'loaded';
    const user = isLoaded ? unit.User?.[0] || 'root' : findDefaultUser(host, layout);
    const account = findAccount(host, user, isLoaded ? unit.Group?.[0] : undefined);
    return account ? { ...layout, directory: host.at(layout.directory), user, account, unit } : [];
  });
  return found.map(({ evidence, unit, ...service }) => {
    const variables = unit && computeVariables(unit, (path, act) => withRightsOf(host, found, host.at(path), act));
    const settings = evidence.endsWith('.json') ? variables?.SECAGG_CONFIG : undefined;
    return { ...service, variables, isInstalled: hasUnit(host, service) && mayExist(settings ?? host.at(evidence)) };
  });
}

/** Returns the `ActiveState` of each of the service's units, if systemd responds. */
export const readUnitStates = (host: Host, { service, otherUnits }: Role): Record<string, string | undefined> =>
  Object.fromEntries(
    [service, ...otherUnits].map((unit) => [unit, showUnit(host, unit, ['ActiveState'])?.ActiveState?.[0]]),
  );

/** A coordinator that 0.19.0 or an earlier release has removed leaves its directory to the former user. */
const findDefaultUser = (host: Host, { name, user }: Role): string =>
  name === 'coordinator' && !findAccount(host, user, undefined) ? FORMER_USER : user;

function findAccount(host: Host, user: string, group: string | undefined): Account | undefined {
  const lookUp = (database: string, name: string): string[] => host.run(['getent', database, name]).stdout.split(':');
  const [, , uid, ownGid] = lookUp('passwd', user);
  const gid = (group && lookUp('group', group)[2]) || ownGid;
  return uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}

/** Follows no link at the end of the path. A path that this user cannot inspect may exist. */
function mayExist(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return true;
  }
}
