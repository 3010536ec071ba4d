/** Queries the state of units. */
import { existsSync, readFileSync } from 'node:fs';
import { CommandError } from '../../output';
import { parseVariableList, parseVariables } from './environment-file';
import { type Machine, runOrFail } from './machine';

const POLL_MS = 250;
const START_TIMEOUT_MS = 90_000;
/** A service opens its ports one after another, and can still fail at the second. */
const SETTLE_MS = 2000;
const LOG_LINES = 4;
/** Matches a JSON log line below the level `error`. */
const ROUTINE_LINE = /^\{"level":[1-4]0,/;

export const readProperty = (machine: Machine, unit: string, name: string): string =>
  runOrFail(machine, ['systemctl', 'show', `--property=${name}`, '--value', unit]).trim();

/** Also returns true while systemd waits to restart the unit. */
export const isStarted = (machine: Machine, unit: string): boolean =>
  ['active', 'activating', 'reloading'].includes(readProperty(machine, unit, 'ActiveState'));

export const isEnabled = (machine: Machine, unit: string): boolean =>
  readProperty(machine, unit, 'UnitFileState').startsWith('enabled');

/**
 * Returns the variables that an installed unit and its drop-ins give the service.
 * @param ignoredFile an `EnvironmentFile` to skip
 */
export function readUnitVariables(machine: Machine, unit: string, ignoredFile?: string): Record<string, string> {
  const variables = parseVariableList(readProperty(machine, unit, 'Environment'));
  for (const [, file] of readProperty(machine, unit, 'EnvironmentFiles').matchAll(/^(.+) \(ignore_errors=/gm))
    if (file !== ignoredFile && existsSync(machine.at(file)))
      Object.assign(variables, parseVariables(readFileSync(machine.at(file), 'utf8')));
  return variables;
}

/** The maintainer has no port, and neither does a node that waits to join, so their first log line shows that they run. */
export type StartSign = 'port' | 'log';

/**
 * Waits until a service has finished starting, because `systemctl start` returns as soon as the process exists.
 * @returns false if the process is still starting after the timeout, as during a long migration
 * @throws CommandError with the end of the log if the process exits
 */
export async function waitForStart(machine: Machine, unit: string, sign: StartSign): Promise<boolean> {
  const invocation = readProperty(machine, unit, 'InvocationID');
  const pid = readProperty(machine, unit, 'MainPID');
  const checkProcess = (): void => {
    if (pid !== '0' && readProperty(machine, unit, 'MainPID') === pid) return;
    const cause = readLog(machine, invocation).join('; ') || 'it logged no error';
    throw new CommandError(
      `${unit} exited while it was starting: ${cause}; correct the cause, and repeat this command (journalctl -u ${unit} has the whole log)`,
    );
  };
  for (let waitedMs = 0; waitedMs < START_TIMEOUT_MS; waitedMs += POLL_MS) {
    const isRunning = machine.isListening(Number(pid)) || (sign === 'log' && readLog(machine, invocation).length > 0);
    await machine.pause(isRunning ? SETTLE_MS : POLL_MS);
    checkProcess();
    if (isRunning) return true;
  }
  return false;
}

/** Returns the last messages of one run of a service, apart from routine ones. */
export function readLog(machine: Machine, invocation: string): string[] {
  const options = ['--quiet', '--output=cat', `--lines=${LOG_LINES}`];
  const { stdout } = machine.run(['journalctl', ...options, `_SYSTEMD_INVOCATION_ID=${invocation}`]);
  return stdout
    .split('\n')
    .filter((line) => line !== '' && !ROUTINE_LINE.test(line))
    .map((line) => /^\{.*"msg":"(.*)"\}$/.exec(line)?.[1] ?? line);
}
