import { explainConflict } from '@secagg/protocol/internal/policy/conflicts';
import { type Modes } from '@secagg/schema/internal/modes';
import { UsageError } from '../../base/output';

/** @throws UsageError if two of the modes cannot be combined */
export function rejectConflicts(modes: Modes): void {
  const conflict = explainConflict(modes);
  if (conflict) throw new UsageError(conflict);
}
