/** Queries the state of units. */
import { CommandError } from '../base/output';
import { type Machine, runOrFail } from './machine';
import {
  computeVariables,
  type Open,
  type Properties,
  readVariableFiles,
  showUnit,
  VARIABLE_PROPERTIES,
} from './unit-variables';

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
export const readUnitVariables = (machine: Machine, unit: string, ignoredFile?: string): Record<string, string> =>
  computeVariables(showVariables(machine, unit), openOn(machine), ignoredFile);

/** Returns the `EnvironmentFile` from which the service receives a variable. */
export const findVariableFile = (machine: Machine, unit: string, name: string): string | undefined =>
  readVariableFiles(showVariables(machine, unit), openOn(machine)).findLast(([, assigned]) => name in assigned)?.[0];

function showVariables(machine: Machine, unit: string): Properties {
  const properties = showUnit(machine, unit, VARIABLE_PROPERTIES);
  if (properties) return properties;
  throw new CommandError(`cannot read the settings of ${unit}, because systemctl show failed`);
}

const openOn =
  (machine: Machine): Open =>
  (path, act) =>
    act(machine.at(path));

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
      `${unit} exited while it was starting: ${cause}; ${adviseOnSetting(machine, unit, cause) ?? 'correct the cause'}, and repeat this command (journalctl -u ${unit} has the whole log)`,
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

/** A service's error names a setting and its variable, but the configuration file cannot override the unit's value. */
function adviseOnSetting(machine: Machine, unit: string, cause: string): string | undefined {
  const variables = readUnitVariables(machine, unit);
  const name = [...cause.matchAll(/\((SECAGG_\w+)\)/g)].map(([, found]) => found).find((found) => variables[found]);
  if (name === undefined) return undefined;
  const file = findVariableFile(machine, unit, name);
  if (file !== undefined) return `${file} sets ${name}, which overrides the configuration file, so change it there`;
  const example = name.endsWith('_PORT') ? Number(variables[name]) + 1 : 'VALUE';
  return (
    `the unit sets ${name}, which overrides the configuration file; to change it, run systemctl edit ${unit}, ` +
    `add the lines [Service] and Environment=${name}=${example}`
  );
}

/** Returns the last messages of one run of a service, apart from routine ones. */
function readLog(machine: Machine, invocation: string): string[] {
  const options = ['--quiet', '--output=cat', `--lines=${LOG_LINES}`];
  const { stdout } = machine.run(['journalctl', ...options, `_SYSTEMD_INVOCATION_ID=${invocation}`]);
  return stdout
    .split('\n')
    .filter((line) => line !== '' && !ROUTINE_LINE.test(line))
    .map((line) => /^\{.*"msg":"(.*)"\}$/.exec(line)?.[1] ?? line);
}
