/** Decides on which service and as which user a command runs, before it opens any file. See ADR 272. */
import { chownSync, existsSync, lstatSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Environment, ignoreBrokenPipe } from '@secagg/host';
import { InvalidArgumentError } from 'commander';
import { describeFailure } from '../failure';
import { createOwnerError } from '../installer/accounts';
import { EXECUTABLE } from '../installer/layout';
import { CommandError, type Output, sanitiseOutput, UsageError } from '../output';
import { parseText } from '../parse';
import { createProgram } from '../program';
import { createProcessOutput } from '../run';
import { STOP_SIGNALS } from '../stop-signals';
import { isUrl } from '../verification/proof-source';
import { CommandLine, type Parameter } from './command-line';
import { findTraits, INPUT_OPTIONS, type Traits } from './command-traits';
import { FileTransfer } from './file-transfer';
import { findControl } from './path-control';
import { findControllers, findSelectedService, hasOwnTarget, selectInstalled, SERVICE_PATHS } from './selection';
import { getLocalHost, type Host, listServices, readUnitStates, type Service } from './services';
import { reportOnEach } from './several-services';
import { type InstalledTarget } from './target';
import { runWorker } from './worker';
import { getInstalledVariables, getSelectedVariables } from './worker-variables';

const ROOT = { uid: 0, gid: 0 };
const INPUT_VARIABLES = ['SECAGG_STORE_KEY_FILE', 'NODE_EXTRA_CA_CERTS'];

interface Request {
  readonly host: Host;
  readonly script: string;
  readonly services: readonly Service[];
  /** Returns a new copy of the command line, whose paths the caller may replace. */
  readonly parse: () => CommandLine;
  readonly traits: Traits | undefined;
  readonly columns: number | undefined;
}

/** Runs the command if it concerns an installed service. Returns false if this process has to run it instead. */
export async function dispatchFromProcess(args: readonly string[]): Promise<boolean> {
  ignoreBrokenPipe();
  // Hide an invitation from the process list.
  if (args[0] === 'join') process.title = 'secagg join';
  const status = await dispatch(getLocalHost(), process.argv[1], args, createProcessOutput());
  if (status !== undefined) process.exitCode = status;
  return status !== undefined;
}

/** Returns the command's exit status, or undefined if it concerns no installed service. */
export async function dispatch(
  host: Host,
  script: string,
  args: readonly string[],
  terminal: Output,
): Promise<number | undefined> {
  const output = sanitiseOutput(terminal);
  const program = createProgram(output);
  const line = CommandLine.parse(program, args);
  if (!line) return undefined;
  const traits = findTraits(line);
  if (host.uid !== 0 && (!traits?.roles || hasOwnTarget(host.variables, line, traits))) return undefined;
  const isJson = line.has('json') || args.includes('--json');
  try {
    const services = listServices(host);
    const parse = (): CommandLine => CommandLine.parse(program, args) ?? line;
    const request = { host, script, services, parse, traits, columns: output.columns };
    const installed = traits ? selectInstalled(host, services, line, traits) : [];
    const runOn = (service: Service, to: Output): Promise<number> =>
      runOnInstalled(request, service, to, isJson && installed.length === 1);
    if (installed.length > 1) return await reportOnEach(installed, isJson, output, runOn);
    if (installed.length === 1) return await runOn(installed[0], output);
    return host.uid === 0 ? await runOnSelected(request, output) : undefined;
  } catch (error) {
    const cause = error instanceof InvalidArgumentError ? new UsageError(`invalid path. ${error.message}`) : error;
    const { code, message, status } = describeFailure(cause);
    output.err(isJson ? JSON.stringify({ code, message }) : `secagg: ${code}: ${message}`);
    return line.name === 'status' ? 1 : status;
  }
}

function runOnInstalled(request: Request, service: Service, output: Output, isJson: boolean): Promise<number> {
  const { host, services, traits } = request;
  const { name: role, service: unit, directory, user } = service;
  if (!service.variables) throw new CommandError(`cannot read the settings of ${unit}, because systemctl show failed`);
  const states = readUnitStates(host, service);
  const stopped =
    states[unit] === 'active' ? '' : `; the unit is ${states[unit]}, and journalctl -u ${unit} has its log`;
  const notice = `using the installed ${role} (${unit}), as the user ${user}${stopped}`;
  output.err(isJson ? JSON.stringify({ notice }) : `secagg: ${notice}`);
  const line = request.parse();
  if (role === 'node' && traits?.place !== undefined) line.set(traits.place, directory);
  const target = { role, unit, directory, states };
  const variables = getInstalledVariables(host, services, service);
  return run(request, line, { service, variables, workingDirectory: directory, target }, output);
}

/** Root works in a service's directory as that service's user, however it has selected the directory. */
async function runOnSelected(request: Request, output: Output): Promise<number | undefined> {
  const { host, services, traits } = request;
  const line = request.parse();
  const here = findControl(services, '.')?.service;
  const service = traits ? findSelectedService(host, services, line, traits) : here;
  if (service) {
    if (line.name === 'restore') createMissingDirectory(service, parseText(line.get(1) ?? ''), services);
    const variables = getSelectedVariables(host, services, service);
    return run(request, line, { service, variables, workingDirectory: process.cwd() }, output);
  }
  // A service reads neither the fleet directory nor its working directory.
  if (!traits || traits.sources.join() === 'service') return undefined;
  const hasFile = listFiles(line, traits).some(({ path }) => findControl(services, path));
  // The installer needs root's rights, and gives them up itself in the directory of the service that it installs.
  if (line.name.startsWith('service '))
    return hasFile
      ? run(request, line, { variables: host.variables, workingDirectory: process.cwd() }, output)
      : undefined;
  // The target is root's own, but the command must not open a service's files on the side.
  const hasFleet = findControllers(host, services, 'fleet').length > 0;
  const hasService = findControllers(host, services, 'service').length > 0;
  if (!here && !hasFleet && !hasService && !hasFile) return undefined;
  const hidden = [...(hasFleet ? ['SECAGG_FLEET_DIR'] : []), ...(hasService ? SERVICE_PATHS : [])];
  const variables = { ...host.variables, ...Object.fromEntries(hidden.map((name) => [name, undefined])) };
  const hidesDirectory = here !== undefined || (hasFleet && !host.variables.SECAGG_FLEET_DIR);
  return run(request, line, { variables, workingDirectory: hidesDirectory ? '/' : process.cwd() }, output);
}

/** Only root can create an entry in /var/lib. */
function createMissingDirectory({ directory, account }: Service, path: string, services: readonly Service[]): void {
  const isInside = `${findControl(services, path)?.path}/`.startsWith(`${directory}/`);
  if (!isInside || lstatSync(directory, { throwIfNoEntry: false })) return;
  mkdirSync(directory, { mode: 0o700 });
  chownSync(directory, account.uid, account.gid);
}

interface FileParameter {
  readonly parameter: Parameter;
  readonly path: string;
  readonly use: 'input' | 'output' | 'edit';
  /** The text before the path. */
  readonly prefix: string;
}

function listFiles(line: CommandLine, { inputs = [], outputs = [] }: Traits): FileParameter[] {
  const isOperatorDirectory = existsSync(join(line.get('operator') ?? '', 'certificate.cbor'));
  const uses = {
    input: [...inputs, ...INPUT_OPTIONS, ...(isOperatorDirectory ? ['operator'] : [])],
    output: outputs,
    edit: ['config'],
  };
  return (['input', 'output', 'edit'] as const).flatMap((use) =>
    uses[use].flatMap((parameter) => {
      const value = line.get(parameter) ?? line.getDefault(parameter);
      if (typeof value !== 'string' || ['', '-', '@'].includes(value) || isUrl(value)) return [];
      const prefix = value.startsWith('@') && ['join', 'service install'].includes(line.name) ? '@' : '';
      return { parameter, path: parseText(value.slice(prefix.length)), use, prefix };
    }),
  );
}

interface Assignment {
  /** Absent if the command runs as root. */
  readonly service?: Service;
  readonly variables: Environment;
  readonly workingDirectory: string;
  readonly target?: InstalledTarget;
}

async function run(request: Request, line: CommandLine, assignment: Assignment, output: Output): Promise<number> {
  const { host, script, services, traits, columns } = request;
  const { service, workingDirectory, target } = assignment;
  if (service) checkAccess(host, script, service);
  const account = service?.account ?? ROOT;
  const files = new FileTransfer(host, services, account);
  // The worker receives these signals, and this process must outlive it to delete the copies.
  const ignore = (): void => undefined;
  for (const signal of STOP_SIGNALS) process.on(signal, ignore);
  try {
    const variables = { ...assignment.variables };
    for (const name of ['SECAGG_FLEET_DIR', ...SERVICE_PATHS, ...INPUT_VARIABLES]) {
      const path = host.variables[name];
      if (!path || path !== variables[name]) continue;
      variables[name] = INPUT_VARIABLES.includes(name) ? files.addInput(path) : files.locate(parseText(path));
    }
    if (traits) replacePaths(line, traits, files);
    // The default fleet directory can be a link in a directory that the service's user cannot enter.
    if (service && !target && !findControl(services, '.') && findControl(services, 'fleet'))
      variables.SECAGG_FLEET_DIR ||= files.locate('fleet');
    const usesSudo = /^\S*\/secagg( |$)/.test(host.variables.SUDO_COMMAND ?? '');
    const unit = service?.isInstalled ? service.service : undefined;
    const context = { target, unit, workingDirectory, columns, usesSudo };
    const readsStandardInput = traits?.readsStandardInput ?? line.toArguments().includes('-');
    const job = { script, args: line.toArguments(), account, variables, context, files, readsStandardInput };
    return await runWorker(job, output);
  } finally {
    files.close();
    for (const signal of STOP_SIGNALS) process.off(signal, ignore);
  }
}

function replacePaths(line: CommandLine, traits: Traits, files: FileTransfer): void {
  // A node's settings retain the path of its price file, so a copy would not do.
  for (const parameter of [traits.place ?? [], 'prices'].flat()) {
    const path = line.get(parameter);
    if (path) line.set(parameter, files.locate(parseText(path)));
  }
  for (const { parameter, path, use, prefix } of listFiles(line, traits)) {
    // See authority/clusters/configuration.ts.
    if (use === 'edit') files.addEdited(`${path}.before`);
    const add = { input: 'addInput', output: 'addOutput', edit: 'addEdited' } as const;
    line.set(parameter, prefix + files[add[use]](path));
  }
}

function checkAccess(host: Host, script: string, service: Service): void {
  const owner = statSync(service.directory, { throwIfNoEntry: false })?.uid;
  if (owner !== undefined && owner !== service.account.uid) throw createOwnerError(service, service.directory);
  try {
    host.actAs(service.account, () => [script, process.execPath].map((path) => statSync(path)));
  } catch {
    throw new CommandError(`the user ${service.user} cannot run ${script} with ${process.execPath}; use ${EXECUTABLE}`);
  }
}
