/**
 * Selects a command's directory and user from its arguments, the variables, the working directory and the installed
 * services. Root runs this code, so it inspects paths but opens none of a service's files. See ADRs 272 and 284.
 */
import { lstatSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { exitCodes, HostFault } from '@secagg/host/faults';
import { type Environment } from '@secagg/host/settings/read-settings';
import { isRunThroughSudo } from '../base/own-command';
import { isUrl } from '../base/parameter-roles';
import { findControl, locate } from '../system/path-control';
import { type Host, readUnitStates, type Service } from '../system/installed-services';
import { getInstalledVariables, getSelectedVariables } from './worker-variables';
import { getConfigPath, STANDALONE_DIRECTORY } from '../node/node-directory';
import { CommandError, UsageError } from '../base/output';
import { hidePassword, parsePath } from '../base/parse';
import { readServiceSetUp } from '../node/local-set-up';
import { type CommandLine, type Parameter } from './command-line';
import { listOwnNodes } from './local-service';
import { type Source } from './scope';
import { type Maintainer, type Selection } from './selection';

/** The variables that name a service's files. */
const SERVICE_PATHS = ['SECAGG_CONFIG', 'SECAGG_DATA_DIR', 'SECAGG_IDENTITY_KEY_FILE', 'SECAGG_AUTHORITY_KEY_FILE'];
const PATH_VARIABLES = ['SECAGG_FLEET_DIR', ...SERVICE_PATHS];
const OTHER_VARIABLES = ['SECAGG_ID', 'SECAGG_CLUSTER', 'SECAGG_COORDINATOR_URL', 'SECAGG_STANDALONE'];

export interface Inputs {
  readonly line: CommandLine;
  /** The user and the shell's variables. */
  readonly host: Host;
  /** The working directory, against which every relative path is resolved. */
  readonly directory: string;
  readonly services: readonly Service[];
}

/** The process in which a command has to run, if not in this one. It runs as root unless it has a service. */
export interface Worker {
  readonly service?: Service;
  readonly variables: Environment;
}

export interface Resolution {
  readonly selection: Selection;
  readonly worker?: Worker;
}

/**
 * Returns one target, or one for each installed service on which the command reports.
 * @throws UsageError if the choice is ambiguous
 * @throws HostFault if this user may not work on the installed service
 */
export function resolveTargets(inputs: Inputs): Resolution[] {
  const { line, host, services } = inputs;
  const suitable = (line.scope.installed ?? []).flatMap((role) =>
    services.filter(({ name, isInstalled }) => isInstalled && name === role),
  );
  const fallbacks = isSelectedExplicitly(inputs) ? [] : suitable;
  const entry = fallbacks.length > 0 ? findSelectingEntry(inputs) : undefined;
  if (fallbacks.length > 0 && entry === undefined)
    return chooseInstalled(inputs, fallbacks).map((service) => workOnInstalled(inputs, service));
  const { worker, directory } = (host.uid === 0 && services.length > 0 && chooseWorker(inputs)) || {};
  const warnings = entry === undefined ? [] : warnAboutHidden(inputs, fallbacks, entry);
  return [{ worker, selection: { ...describe(inputs, worker, directory), warnings } }];
}

/** A selection counts even if it is missing or unusable, so that a mistake in a trial never reaches production. */
function isSelectedExplicitly({ line, host: { variables } }: Inputs): boolean {
  const selects = (parameter: Parameter) =>
    parameter.selects ?? ['selector', 'fleet', 'place'].includes(parameter.kind);
  const names = [...PATH_VARIABLES, ...OTHER_VARIABLES, ...(line.scope.kind === 'database' ? ['DATABASE_URL'] : [])];
  return (
    line.parameters.some((parameter) => parameter.isGiven && selects(parameter)) ||
    names.some((name) => variables[name])
  );
}

/** Returns the path of a fleet or a node in the working directory. */
function findSelectingEntry({ line, directory }: Inputs): string | undefined {
  if (line.scope.kind === 'database') return undefined;
  const entry = ['fleet', 'fleet.json', STANDALONE_DIRECTORY].map((name) => resolve(directory, name)).find(exists);
  return entry ?? listOwnNodes(directory).map(getConfigPath).at(0);
}

function exists(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return false;
  }
}

const listUnits = (services: readonly Service[]): string =>
  new Intl.ListFormat('en-GB').format(services.map(({ service }) => service));

/** An entry in the directory of a suitable service selects that service, and so hides nothing. */
function warnAboutHidden({ directory, services }: Inputs, suitable: readonly Service[], entry: string): string[] {
  const reached = `${locate(services, entry)}/`;
  if (suitable.some((service) => reached.startsWith(`${service.directory}/`))) return [];
  const advice = 'to work on an installed service, run the command in another directory';
  return [`./${relative(directory, entry)} hides the installed ${listUnits(suitable)}; ${advice}`];
}

function chooseInstalled({ line, host, directory }: Inputs, suitable: readonly Service[]): readonly Service[] {
  const { coversEach } = line.scope;
  const here = suitable.filter((service) => `${directory}/`.startsWith(`${service.directory}/`));
  const candidates = here.length > 0 ? here : suitable;
  const chosen = coversEach ? candidates : candidates.filter(({ name }) => name === candidates[0].name);
  if (host.uid !== 0 && chosen.some(({ account, variables }) => account.uid !== host.uid || !variables))
    throw new HostFault(
      exitCodes.noPermission,
      `nothing selects a target, and only root can work on the installed ${listUnits(chosen)}; repeat the command with sudo`,
    );
  if (chosen.length > 1 && !coversEach)
    throw new UsageError(
      `this machine has ${listUnits(chosen)}; run the command in the directory of one of them (${chosen.map((service) => service.directory).join(' or ')})`,
    );
  return chosen;
}

function workOnInstalled(inputs: Inputs, service: Service): Resolution {
  const { host } = inputs;
  const { name: role, service: unit, directory } = service;
  if (!service.variables) throw new CommandError(`cannot read the settings of ${unit}, because systemctl show failed`);
  const worker = { service, variables: getInstalledVariables(host, service) };
  const installed = { role, unit, states: readUnitStates(host, service) };
  return { worker, selection: { ...describe(inputs, worker, directory), installed } };
}

/** Returns the absolute path that a parameter or a variable names. */
const toPath = ({ directory }: Inputs, text: string): string =>
  // Unlike `resolve`, this retains `..`, whose meaning depends on the links before it.
  parsePath(text).replace(/^(?!\/)/, () => `${directory}/`);

/** Root works in a service's directory as that service's user, however it has selected the directory. */
function chooseWorker(inputs: Inputs): { worker: Worker; directory?: string } | undefined {
  const { line, host, directory, services } = inputs;
  const { kind } = line.scope;
  const service = kind === 'installer' || kind === 'database' ? undefined : findSelectedService(inputs);
  if (service) {
    const variables = locatePaths(inputs, getSelectedVariables(host, service));
    // The default fleet directory can be a link in a directory that the service's user cannot enter.
    const link = findControl(services, directory) ? undefined : findControl(services, toPath(inputs, 'fleet'));
    return {
      worker: { service, variables: { ...variables, SECAGG_FLEET_DIR: variables.SECAGG_FLEET_DIR || link?.path } },
    };
  }
  if (kind === 'program') return undefined;
  const hasFile = line.parameters.some((parameter) =>
    listFiles(parameter).some((path) => findControl(services, toPath(inputs, path))),
  );
  if (kind === 'installer') return hasFile ? { worker: { variables: host.variables } } : undefined;
  // The target is root's own, but the command must not open a service's files on the side.
  const isInside = findControl(services, directory) !== undefined;
  const [hasFleet, hasService] = (['fleet', 'service'] as const).map(
    (name) => findControllers(inputs, name).length > 0,
  );
  if (!isInside && !hasFleet && !hasService && !hasFile) return undefined;
  const hidden = [...(hasFleet ? ['SECAGG_FLEET_DIR'] : []), ...(hasService ? SERVICE_PATHS : [])];
  const variables = locatePaths(inputs, {
    ...host.variables,
    ...Object.fromEntries(hidden.map((name) => [name, undefined])),
  });
  return {
    worker: { variables },
    directory: isInside || (hasFleet && !host.variables.SECAGG_FLEET_DIR) ? '/' : undefined,
  };
}

/** Makes the selected paths absolute, because the worker may be unable to enter the working directory. */
function locatePaths(inputs: Inputs, variables: Environment): Environment {
  const paths = PATH_VARIABLES.flatMap((name) => (variables[name] ? [[name, variables[name]]] : []));
  return {
    ...variables,
    ...Object.fromEntries(paths.map(([name, text]) => [name, locate(inputs.services, toPath(inputs, text))])),
  };
}

/** Returns the file that the command opens for a parameter, if any. */
export function listFiles({ kind, text, prefix = '', member }: Parameter): string[] {
  const path = text.slice(prefix.length);
  if (!['input', 'output', 'edit', 'retained'].includes(kind) || path === '' || path === '-' || isUrl(path)) return [];
  return [member === undefined ? path : `${path}/${member}`];
}

/** Lists the paths that a source selects, including those in a configuration file that no service controls. */
function listSelected(inputs: Inputs, source: Source): string[] {
  const { host, directory, services } = inputs;
  const listNamed = (names: readonly string[]) =>
    names.flatMap((name) => host.variables[name] || []).map((text) => toPath(inputs, text));
  const named = listNamed(source === 'fleet' ? ['SECAGG_FLEET_DIR'] : SERVICE_PATHS);
  if (source === 'fleet') return named.length > 0 ? named : [toPath(inputs, 'fleet')].filter(exists);
  const nearby = [directory, resolve(directory, STANDALONE_DIRECTORY), ...listOwnNodes(directory)];
  if (named.length === 0) return nearby.map(getConfigPath).filter(exists);
  if (named.some((path) => findControl(services, path, true))) return named;
  try {
    const { dataDir, identityKeyFile } = readServiceSetUp(host.variables);
    return [...named, ...[dataDir, identityKeyFile].filter((path) => path !== undefined)];
  } catch {
    // The command reports the invalid settings.
    return named;
  }
}

/** Returns the services that control the paths of a source. */
const findControllers = (inputs: Inputs, source: Source): Service[] =>
  listSelected(inputs, source).flatMap((path) => findControl(inputs.services, path, true)?.service ?? []);

/**
 * Returns the service that controls the directory in which the command works.
 * @throws UsageError if the target's files belong to two users
 */
function findSelectedService(inputs: Inputs): Service | undefined {
  const { line, services } = inputs;
  const findOwner = (text: string): Service | undefined => findControl(services, toPath(inputs, text))?.service;
  const named = [line.get('place'), line.get('fleet')].filter((text) => text !== undefined && text !== '') as string[];
  const source = line.scope.sources.find((name) => listSelected(inputs, name).length > 0);
  const defaultPlace = line.parameters.find(({ kind }) => kind === 'place')?.text ?? '.';
  const [first, ...others] =
    named.length > 0 ? named.map(findOwner) : source ? findControllers(inputs, source) : [findOwner(defaultPlace)];
  const users = [...new Set([first, ...others].map((service) => service?.user ?? 'root'))];
  if (users.length > 1)
    throw new UsageError(`the selected files belong to both ${users[0]} and ${users[1]}; select one service`);
  return first;
}

function describe(inputs: Inputs, worker: Worker | undefined, directory: string = inputs.directory): Selection {
  const { line, host, services } = inputs;
  const option = line.get('fleet');
  const variable = (worker ?? host).variables.SECAGG_FLEET_DIR;
  const named = option && worker ? locate(services, toPath(inputs, option)) : option;
  const isMaintainers = line.scope.installed?.join() === 'maintainer';
  const isGuarded = isMaintainers || line.scope.guardsMaintainer;
  const maintainer = services.find(({ name, isInstalled }) => isGuarded && isInstalled && name === 'maintainer');
  return {
    directory,
    fleet: (named ?? variable) || 'fleet',
    fleetOrigin: named === undefined ? (variable ? 'variable' : 'default') : 'option',
    acceptsNode: !isMaintainers,
    unit: worker?.service?.isInstalled ? worker.service.service : undefined,
    maintainer: maintainer && describeMaintainer(inputs, maintainer),
    warnings: [],
  };
}

function describeMaintainer(
  { line, host }: Inputs,
  { service: unit, directory, account, variables }: Service,
): Maintainer {
  const fleet = resolve(directory, variables?.SECAGG_FLEET_DIR || 'fleet');
  const replace = ({ kind, text }: Parameter): string => (kind === 'fleet' ? fleet : hidePassword(text));
  const omitsPassword = line.parameters.some(({ text }) => hidePassword(text) !== text);
  const needsSudo = isRunThroughSudo(host.variables);
  return { unit, account, fleet, repetition: line.toArguments(replace), omitsPassword, needsSudo };
}
