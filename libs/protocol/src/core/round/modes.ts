/** Applies the table of conflicting modes to an announcement. */
import { type RoundConfig } from '@secagg/schema';
import { findConflict, getModes, type Mode } from '@secagg/schema/internal/modes';
import { type CheckName, reject } from '../checks/check';

/** Throws `policy` under the name of the check if the round combines one of these modes with a mode that it excludes. */
export function checkModes(check: CheckName, config: RoundConfig, ...modes: readonly Mode[]): void {
  const { round } = config;
  const conflict = findConflict(getModes(config), ...modes);
  if (conflict) reject(check, 'policy', `round ${round}: ${conflict}`, { round });
}
