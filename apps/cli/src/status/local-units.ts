/** Detects the problems of this machine's units and maintainer, which the coordinator would notice only hours or days later. */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { type Overview } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { renderCondition } from '@secagg/conditions/render';
import { backupFailed } from '@secagg/host/backups/backup-conditions';
import { isBackupTimerEnabled } from '@secagg/host/backups/backup-timer';
import { readLimitedFile } from '@secagg/host/limited-read';
import { shellQuote } from '@secagg/host/shell-quote';
import { readPassRecord, RUNTIME_DIRECTORY } from '../authority/maintainer/pass-record';
import { hasMaintainerStopped, PRESENCE_FILE } from '../authority/maintainer/presence';
import { BACKUP_SERVICE, BACKUP_TIMER, ROLES, UNIT_DIRECTORY } from '../system/layout';
import { type InstalledTarget } from '../target/selection';
import { type Target } from '../target/target';
import { maintainerAbsent, maintainerFailing, maintainerStopped } from './conditions';

export type UnitStates = InstalledTarget['states'];

const MAINTAINER = ROLES.maintainer.service;
/** A pass starts every five seconds, and its requests time out. */
const MAX_PASS_INTERVAL_MS = 600_000;

export const checkLocalMaintainer = ({ fleet, installed }: Target): Condition[] =>
  checkMaintainer('/', fleet.path, installed?.states);

export const checkLocalUnits = (target: Target): Condition[] => [
  ...checkLocalMaintainer(target),
  ...checkBackupUnits('/', target.installed?.states),
];

/** Puts the conditions first, apart from those that the coordinator reports itself. */
export function addConditions(overview: Overview, conditions: readonly Condition[]): Overview {
  const added = conditions
    .filter(({ reason }) => overview.due.every((problem) => problem.reason !== reason))
    .map((condition) => renderCondition(condition, { actors: ['operator', 'authority'], quote: shellQuote }));
  return { ...overview, due: [...added, ...overview.due] };
}

/**
 * Reports nothing unless `fleetDirectory` belongs to the installed maintainer, or a maintainer has run in it.
 * @param root the root of the machine's file system
 */
export function checkMaintainer(root: string, fleetDirectory: string, states: UnitStates = {}): Condition[] {
  const hasStopped = hasMaintainerStopped(fleetDirectory);
  const unit = join(root, UNIT_DIRECTORY, MAINTAINER);
  if (!existsSync(unit) || !isSameDirectory(fleetDirectory, join(root, ROLES.maintainer.directory, 'fleet')))
    return hasStopped ? [maintainerAbsent({ file: join(fleetDirectory, PRESENCE_FILE) })] : [];
  const runtime = join(root, RUNTIME_DIRECTORY);
  // The state is unknown if the user has selected the directory. The units of earlier releases leave no other sign.
  const hasRuntime = /^RuntimeDirectory=/m.test(readLimitedFile(unit).toString());
  const hasLeft = hasRuntime && !existsSync(runtime);
  const state = states[MAINTAINER] ?? (hasLeft ? 'inactive' : 'active');
  if (state === 'activating') return [maintainerFailing({ cause: 'it has exited, and systemd is restarting it' })];
  if (state !== 'active') return [maintainerStopped()];
  const pass = readPassRecord(runtime);
  // In a crash loop, systemd considers the unit active while each process loads, and during its first pass.
  const isInFirstPass = !pass && hasRuntime && existsSync(join(fleetDirectory, PRESENCE_FILE));
  if (hasStopped || isInFirstPass) return [maintainerFailing({ cause: 'it is still starting, or keeps exiting' })];
  if (pass?.error !== undefined) return [maintainerFailing({ cause: pass.error })];
  if (!pass || Date.now() - pass.endedAtMs <= MAX_PASS_INTERVAL_MS) return [];
  return [maintainerFailing({ cause: `it has finished no pass since ${new Date(pass.endedAtMs).toISOString()}` })];
}

const isSameDirectory = (a: string, b: string): boolean =>
  existsSync(a) && existsSync(b) && realpathSync(a) === realpathSync(b);

/** Reports nothing if the timer is disabled, or if the states are unknown. */
export function checkBackupUnits(root: string, states: UnitStates = {}): Condition[] {
  const timer = states[BACKUP_TIMER];
  if (timer === undefined || !isBackupTimerEnabled(root)) return [];
  if (states[BACKUP_SERVICE] === 'failed') return [backupFailed({ detail: 'the latest daily backup failed' })];
  const isStarted = ['active', 'activating', 'reloading'].includes(timer);
  return isStarted ? [] : [backupFailed({ detail: `${BACKUP_TIMER} is enabled, but has stopped` })];
}
