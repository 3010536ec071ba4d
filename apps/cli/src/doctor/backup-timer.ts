/** Checks the coordinator's daily backup, if its timer is installed. */
import { existsSync } from 'node:fs';
import { backupOverdue } from '@secagg/host/backups/backup-conditions';
import { isBackupTimerEnabled, readBackupTimer } from '@secagg/host/backups/backup-timer';
import { getErrorMessage } from '@secagg/host/faults';
import { BACKUP_SERVICE, BACKUP_TIMER, UNIT_DIRECTORY } from '../system/layout';
import { getLocalMachine } from '../system/local-machine';
import { type Machine } from '../system/machine';
import { readProperty } from '../system/systemd';
import { checkBackupUnits, type UnitStates } from '../status/local-units';
import { backupUnchecked } from './conditions';
import { type Finding, ok, report } from './finding';

/** @param known the states that root has read for this user */
export function checkBackupTimer(machine: Machine = getLocalMachine(), known: UnitStates = {}): Finding[] {
  if (!existsSync(machine.at(`${UNIT_DIRECTORY}/${BACKUP_TIMER}`))) return [];
  if (!isBackupTimerEnabled(machine.at('/')))
    return [report(backupUnchecked({ detail: `${BACKUP_TIMER} is disabled`, isDisabled: true }), 'operator')];
  // The checks are independent, because an ordinary user cannot query systemd on a machine without D-Bus.
  return [() => checkUnits(machine, known), () => checkAge(machine)].flatMap((check) => {
    try {
      return check();
    } catch (error) {
      const detail = `cannot check the daily backup: ${getErrorMessage(error)}`;
      return [report(backupUnchecked({ detail, isDisabled: false }), 'operator')];
    }
  });
}

function checkUnits(machine: Machine, known: UnitStates): Finding[] {
  const readState = (unit: string): string => known[unit] ?? readProperty(machine, unit, 'ActiveState');
  const states = Object.fromEntries([BACKUP_SERVICE, BACKUP_TIMER].map((unit) => [unit, readState(unit)]));
  return checkBackupUnits(machine.at('/'), states).map((condition) => report(condition, 'operator'));
}

/** The files are the evidence, because systemd forgets a failure at a reboot. */
function checkAge(machine: Machine): Finding[] {
  const timer = readBackupTimer(machine.at('/'), Date.now());
  if (!timer) return [];
  return [timer.isOverdue ? report(backupOverdue({ detail: timer.summary }), 'operator') : ok('backup', timer.summary)];
}
