/** Installs and starts units. */
import { realpathSync, statSync } from 'node:fs';
import { CommandError } from '../output';
import { readShipped, UNIT_DIRECTORY } from './layout';
import { type Plan } from './plan';
import { type StartSign, waitForStart } from './system/systemd';
import { extractEdits } from './unit-edits';

export const locateUnit = (unit: string): string => `${UNIT_DIRECTORY}/${unit}`;

const isMasked = (plan: Plan, unit: string): boolean =>
  plan.exists(locateUnit(unit)) && realpathSync(plan.machine.at(locateUnit(unit))) === '/dev/null';

export const isInstalled = (plan: Plan, unit: string): boolean =>
  plan.exists(locateUnit(unit)) && !isMasked(plan, unit);

export function planUnits(plan: Plan, units: readonly string[]): void {
  for (const unit of units.filter((name) => !isMasked(plan, name))) {
    planSavedEdits(plan, unit);
    plan.write(locateUnit(unit), readShipped(`systemd/${unit}`), 0o644);
  }
  plan.run('systemctl', 'daemon-reload');
}

/** Moves the operator's changes of a unit to a drop-in. Losing a `DATABASE_URL` would start an empty coordinator. */
export function planSavedEdits(plan: Plan, unit: string): void {
  const path = locateUnit(unit);
  const edits = extractEdits(plan.read(path) ?? '', readShipped(`systemd/${unit}`));
  if (edits === '') return;
  // This name sorts first, so the operator's other drop-ins still override these lines.
  const dropIn = `${path}.d/00-edits.conf`;
  const before = plan.read(dropIn) ?? '';
  if (!before.endsWith(edits)) plan.write(dropIn, before + edits, statSync(plan.machine.at(path)).mode & 0o777);
  plan.warnings.push(`the lines that you edited in ${path} move to ${dropIn}; make later changes with systemctl edit`);
}

/** Restarts the service even if it runs, because an interrupted command may have changed its files. */
export function planStart(plan: Plan, unit: string, sign: StartSign): void {
  if (isMasked(plan, unit)) throw new CommandError(`${unit} is masked; run systemctl unmask ${unit}`);
  plan.run('systemctl', 'enable', unit);
  plan.run('systemctl', 'restart', unit);
  planWait(plan, unit, sign);
}

export function planWait(plan: Plan, unit: string, sign: StartSign): void {
  plan.add([], async () => {
    if (!(await waitForStart(plan.machine, unit, sign)))
      plan.warnings.push(`${unit} has not finished starting; follow it with journalctl -fu ${unit}`);
  });
}

export function planTimer(plan: Plan, unit: string): void {
  if (isMasked(plan, unit)) plan.warnings.push(`${unit} is masked, so it stays off`);
  else plan.run('systemctl', 'enable', '--now', unit);
}
