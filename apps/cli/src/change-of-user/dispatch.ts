/** Runs a command as the user that the resolver has selected, before the command opens any file. See ADR 272. */
import { chownSync, lstatSync, mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { tolerateClosedOutput } from '@secagg/host/closed-output';
import { describeFailure } from '../base/failure';
import { createOwnerError } from '../installer/accounts';
import { EXECUTABLE } from '../system/layout';
import { isRunThroughSudo, SUDO_VARIABLE } from '../base/own-command';
import { CommandError, type Output, sanitiseOutput, UsageError } from '../base/output';
import { parsePath } from '../base/parse';
import { loadProgram } from '../program';
import { createProcessOutput } from '../run';
import { readSecretVariables } from '../base/secret-variables';
import { STOP_SIGNALS } from '../base/stop-signals';
import { CommandLine, type Parameter } from '../target/command-line';
import { type Inputs, listFiles, type Resolution, resolveTargets } from '../target/resolve';
import { type Selection } from '../target/selection';
import { FileTransfer } from './file-transfer';
import { findControl, locate } from '../system/path-control';
import { getLocalHost, getWorkingDirectory, type Host, listServices, type Service } from '../system/installed-services';
import { reportOnEach } from './several-services';
import { runWorker } from './worker';

const ROOT = { uid: 0, gid: 0 };
const INPUT_VARIABLES = ['SECAGG_STORE_KEY_FILE', 'NODE_EXTRA_CA_CERTS'];

interface Request extends Inputs {
  readonly script: string;
  readonly columns: number | undefined;
  readonly isJson: boolean;
}

/** The exit status if the command has run. Otherwise this process has to run it, on the selection if there is one. */
type Outcome = number | Selection | undefined;

export function dispatchFromProcess(args: readonly string[]): Promise<Outcome> {
  tolerateClosedOutput();
  // Hide an invitation from the process list.
  if (args[0] === 'join') process.title = 'secagg join';
  return dispatch(getLocalHost(), process.argv[1], args, createProcessOutput());
}

export async function dispatch(
  host: Host,
  script: string,
  args: readonly string[],
  terminal: Output,
): Promise<Outcome> {
  const output = sanitiseOutput(terminal);
  const line = CommandLine.parse(await loadProgram(output, args), args);
  if (!line || (host.uid !== 0 && !line.scope.installed)) return undefined;
  const isJson = line.has('json') || args.includes('--json');
  try {
    const services = listServices(host);
    const request = { line, host, directory: getWorkingDirectory(), services, script, columns: output.columns, isJson };
    const targets = resolveTargets(request);
    if (targets.length > 1)
      return await reportOnEach(targets, isJson, output, (target, to) => run(request, target, to));
    return targets[0].worker ? await run(request, targets[0], output) : targets[0].selection;
  } catch (error) {
    const { code, message, status } = describeFailure(error);
    output.err(isJson ? JSON.stringify({ code, message }) : `secagg: ${code}: ${message}`);
    return line.command.name() === 'status' && line.scope.coversEach ? 1 : status;
  }
}

async function run(request: Request, { selection, worker }: Resolution, output: Output): Promise<number> {
  const { line, host, script, services, columns, isJson } = request;
  const { service, variables: selected = {} } = worker ?? {};
  if (selection.installed) {
    const { role, unit, states } = selection.installed;
    const stopped =
      states[unit] === 'active' ? '' : `; the unit is ${states[unit]}, and journalctl -u ${unit} has its log`;
    const notice = `using the installed ${role} (${unit}), as the user ${service?.user}${stopped}`;
    output.err(isJson ? JSON.stringify({ notice }) : `secagg: ${notice}`);
  }
  if (service && line.scope.kind === 'restores')
    createMissingDirectory(service, parsePath(line.get('place') ?? ''), services);
  if (service) checkAccess(host, script, service);
  const account = service?.account ?? ROOT;
  const files = new FileTransfer(host, services, account);
  // The worker receives these signals, and this process must outlive it to delete the copies.
  const ignore = (): void => undefined;
  for (const signal of STOP_SIGNALS) process.on(signal, ignore);
  try {
    // An installed service has its own settings. For any other target, the shell's settings include its secrets.
    const secrets = selection.installed ? {} : readSecretVariables();
    const usesSudo = isRunThroughSudo(host.variables);
    const variables: Record<string, string | undefined> = {
      ...secrets,
      ...selected,
      [SUDO_VARIABLE]: usesSudo ? '1' : undefined,
    };
    for (const name of INPUT_VARIABLES) {
      const path = host.variables[name];
      if (path && path === variables[name]) variables[name] = files.addInput(path);
    }
    const args = line.toArguments((parameter) => replacePath(request, selection, files, parameter));
    const readsStandardInput = line.parameters.some(({ kind, text }) => kind === 'input' && text === '-');
    return await runWorker(
      { script, args, account, variables, context: { selection, columns }, files, readsStandardInput },
      output,
    );
  } finally {
    files.close();
    for (const signal of STOP_SIGNALS) process.off(signal, ignore);
  }
}

/** Returns the text with which the worker reaches a parameter's path. */
function replacePath(
  { line, services }: Request,
  selection: Selection,
  files: FileTransfer,
  parameter: Parameter,
): string {
  const { kind, text, isGiven, prefix = '', member, companion } = parameter;
  if (kind === 'place' && text !== '')
    return selection.installed && !isGiven ? selection.directory : locate(services, parsePath(text));
  const path = listFiles(parameter).map(parsePath).at(0);
  if (path === undefined) return text;
  if (kind === 'input') return prefix + files.addInput(path);
  if (kind === 'output') return files.addOutput(path);
  if (kind === 'edit') {
    if (companion) files.addEdited(path + companion);
    return member ? dirname(files.addEdited(path)) : files.addEdited(path);
  }
  const owner = findControl(services, path)?.service.user;
  if (owner !== undefined && files.isForeign(path) && line.scope.kind !== 'installer')
    throw new UsageError(`${path} belongs to the user ${owner}, who does not run this node; pass a copy of the file`);
  return locate(services, path);
}

/** Only root can create an entry in /var/lib. */
function createMissingDirectory({ directory, account }: Service, path: string, services: readonly Service[]): void {
  const isInside = `${findControl(services, path)?.path}/`.startsWith(`${directory}/`);
  if (!isInside || lstatSync(directory, { throwIfNoEntry: false })) return;
  mkdirSync(directory, { mode: 0o700 });
  chownSync(directory, account.uid, account.gid);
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
