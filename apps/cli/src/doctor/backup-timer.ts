/** Checks the coordinator's daily backup, if its timer is installed. */
import { existsSync, lstatSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { getErrorMessage } from '@secagg/host';
import { listBackups } from '../backup/backup-series';
import { BACKUP_DIRECTORY, BACKUP_SERVICE, BACKUP_TIMER, UNIT_DIRECTORY } from '../installer/layout';
import { getLocalMachine } from '../installer/system/local-machine';
import { type Machine } from '../installer/system/machine';
import { isStarted, readProperty } from '../installer/system/systemd';
import { backupFailed, backupOverdue, backupUnchecked } from './conditions';
import { type Finding, ok, report } from './finding';

/** A day, and time for the timer's random delay, a change from summer time and the backup itself. */
const MAX_AGE_MS = 27 * 3_600_000;

export function checkBackupTimer(machine: Machine = getLocalMachine()): Finding[] {
  if (!existsSync(machine.at(`${UNIT_DIRECTORY}/${BACKUP_TIMER}`))) return [];
  const link = machine.at(`${UNIT_DIRECTORY}/timers.target.wants/${BACKUP_TIMER}`);
  const enabledAt = lstatSync(link, { throwIfNoEntry: false })?.mtime;
  if (!enabledAt)
    return [report(backupUnchecked({ detail: `${BACKUP_TIMER} is disabled`, isDisabled: true }), 'operator')];
  // The checks are independent, because an ordinary user cannot query systemd on a machine without D-Bus.
  return [() => checkUnits(machine), () => checkAge(machine, enabledAt)].flatMap((check) => {
    try {
      return check();
    } catch (error) {
      const detail = `cannot check the daily backup: ${getErrorMessage(error)}`;
      return [report(backupUnchecked({ detail, isDisabled: false }), 'operator')];
    }
  });
}

function checkUnits(machine: Machine): Finding[] {
  if (readProperty(machine, BACKUP_SERVICE, 'ActiveState') === 'failed')
    return [report(backupFailed({ detail: 'the latest daily backup failed' }), 'operator')];
  if (isStarted(machine, BACKUP_TIMER)) return [];
  return [report(backupFailed({ detail: `${BACKUP_TIMER} is enabled, but has stopped` }), 'operator')];
}

/** The files are the evidence, because systemd forgets a failure at a reboot. */
function checkAge(machine: Machine, enabledAt: Date): Finding[] {
  const directory = machine.at(BACKUP_DIRECTORY);
  const latest = existsSync(directory) ? listBackups(directory).at(0) : undefined;
  const since = latest ? statSync(join(directory, latest)).mtime : enabledAt;
  const detail = latest
    ? `the latest daily backup is ${BACKUP_DIRECTORY}/${latest}, from ${since.toISOString()}`
    : `the daily timer has made no backup since it was enabled at ${since.toISOString()}`;
  const isOverdue = Math.abs(Date.now() - since.getTime()) > MAX_AGE_MS;
  return [isOverdue ? report(backupOverdue({ detail }), 'operator') : ok('backup', detail)];
}
