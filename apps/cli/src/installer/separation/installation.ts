/** Reads which files the coordinator and a node on this machine use. */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { nextIdentityFile, previousStoreKeyFile } from '@secagg/host/identity-file';
import { type Environment } from '@secagg/host/settings/read-settings';
import { toVariableName } from '@secagg/host/settings/setting';
import {
  COORDINATOR_SETTINGS,
  FORMER_USER,
  JOIN_VARIABLES,
  ROLES,
  ROUTER_NODE_DIRECTORY,
  ROUTER_NODE_SETTINGS,
  ROUTER_NODE_UNIT,
} from '../../system/layout';
import { type Account, findAccount } from '../../system/machine';
import { type Owner, withRightsOf } from '../../system/path-control';
import { readUnitVariables } from '../../system/systemd';
import { findOwner, findUnitUser } from '../accounts';
import { readSettings, type Settings } from '../coordinator/party-files';
import { type Plan } from '../plan';

export interface Configuration {
  /** The path of the configuration file. */
  readonly file: string;
  /** Undefined if that file does not exist. */
  readonly settings?: Settings;
  readonly variables: Environment;
}

export interface Installation {
  /** The user that the coordinator's new unit selects. */
  readonly user: string;
  /** Undefined on a machine that has never had a node, or a coordinator of 0.19.0 or earlier. */
  readonly former?: Account;
  /** The users whose links root must not follow. */
  readonly owners: readonly Owner[];
  readonly coordinator: Configuration;
  /** Whether the machine had a coordinator before this command. */
  readonly isConfigured: boolean;
  /** Reads on demand, so that a node's corrupted file cannot block a coordinator that has already moved. */
  readonly readNodes: () => Configuration[];
  /** A removed node counts too, because its keys remain. */
  readonly hasNode: boolean;
}

const PATH_VARIABLE = /^(SECAGG_\w+_(FILE|DIR)|NODE_EXTRA_CA_CERTS|PGPASSFILE)$/;
const DATABASE_FILES = ['sslrootcert', 'sslcert', 'sslkey'];

/** @param given applies if the coordinator has no configuration file yet */
export function readInstallation(plan: Plan, given?: Settings): Installation {
  const { machine } = plan;
  const former = findAccount(machine, FORMER_USER);
  const owners = [
    ...Object.values(ROLES).map((role) => [role.directory, findOwner(machine, role)] as const),
    [ROUTER_NODE_DIRECTORY, former] as const,
  ].flatMap(([directory, account]) => (account ? { directory: machine.at(directory), account } : []));
  const read = (unit: string, defaultFile: string): Configuration => {
    const variables = readUnitVariables(machine, unit);
    const file = variables.SECAGG_CONFIG || defaultFile;
    const settings = withRightsOf(machine, owners, machine.at(file), (path) =>
      existsSync(path) ? readSettings(path) : undefined,
    );
    return { file, settings, variables };
  };
  const coordinator = read(ROLES.coordinator.service, COORDINATOR_SETTINGS);
  // A unit can also have all settings in its variables.
  const installed = coordinator.settings ?? (coordinator.variables.SECAGG_IDENTITY_KEY_FILE ? {} : undefined);
  const nodeFiles = [JOIN_VARIABLES, ROUTER_NODE_SETTINGS, ROLES.node.directory, ROUTER_NODE_DIRECTORY];
  return {
    user: findUnitUser(machine, ROLES.coordinator),
    former,
    owners,
    coordinator: { ...coordinator, settings: installed ?? given },
    isConfigured: installed !== undefined,
    readNodes: () => [
      read(ROLES.node.service, `${ROLES.node.directory}/router-node.json`),
      read(ROUTER_NODE_UNIT, ROUTER_NODE_SETTINGS),
    ],
    hasNode: nodeFiles.some((path) => plan.exists(path)),
  };
}

export const readDatabaseUrl = ({ settings, variables }: Configuration): string | undefined =>
  variables.DATABASE_URL || settings?.databaseUrl;

/** Returns the paths in the settings and the variables by the name of their variable. A variable has precedence. */
export function readPathSettings({ file, settings, variables }: Configuration): Map<string, string> {
  const entries = [
    ...Object.entries(settings ?? {}).map(([name, value]): [string, unknown] => [toVariableName(name), value]),
    ...Object.entries(variables),
  ];
  return new Map(
    entries.flatMap(([name, value]) =>
      PATH_VARIABLE.test(name) && typeof value === 'string' && value !== ''
        ? [[name, resolve(dirname(file), value)] as const]
        : [],
    ),
  );
}

/** Lists the files and directories that a service may open. The configuration file is last. */
export function listUsedPaths(configuration: Configuration): string[] {
  const query = new URLSearchParams(String(readDatabaseUrl(configuration)).split('?')[1]);
  const options = configuration.variables.JOIN_OPTIONS?.split(/[\s=]+/) ?? [];
  return [
    ...[...readPathSettings(configuration).values()].flatMap((path) => [
      path,
      nextIdentityFile(path),
      previousStoreKeyFile(path),
    ]),
    ...[...DATABASE_FILES.map((name) => query.get(name) ?? ''), ...options].filter((path) => path.startsWith('/')),
    configuration.file,
  ];
}

/** The installer copies this file, although no setting names it. */
export const locateCertificate = ({ file }: Configuration): string => join(dirname(file), 'certificate.cbor');
