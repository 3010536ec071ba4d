/** Checks the coordinator's daily backup, if its timer is installed. */
import { existsSync, lstatSync } from 'node:fs';
import { backupFailed, backupOverdue, getErrorMessage, readBackupTimer } from '@secagg/host';
import { BACKUP_SERVICE, BACKUP_TIMER, UNIT_DIRECTORY } from '../installer/layout';
import { getLocalMachine } from '../installer/system/local-machine';
import { type Machine } from '../installer/system/machine';
import { isStarted, readProperty } from '../installer/system/systemd';
import { backupUnchecked } from './conditions';
import { type Finding, ok, report } from './finding';

export function checkBackupTimer(machine: Machine = getLocalMachine()): Finding[] {
  if (!existsSync(machine.at(`${UNIT_DIRECTORY}/${BACKUP_TIMER}`))) return [];
  const link = machine.at(`${UNIT_DIRECTORY}/timers.target.wants/${BACKUP_TIMER}`);
  if (!lstatSync(link, { throwIfNoEntry: false }))
    return [report(backupUnchecked({ detail: `${BACKUP_TIMER} is disabled`, isDisabled: true }), 'operator')];
  // The checks are independent, because an ordinary user cannot query systemd on a machine without D-Bus.
  return [checkUnits, checkAge].flatMap((check) => {
    try {
      return check(machine);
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
function checkAge(machine: Machine): Finding[] {
  const timer = readBackupTimer(machine.at('/'), Date.now());
  if (!timer) return [];
  return [timer.isOverdue ? report(backupOverdue({ detail: timer.summary }), 'operator') : ok('backup', timer.summary)];
}
