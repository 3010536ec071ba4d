/**
 * Reports features of a cluster that cannot be combined, such as signed pairs and a lattice suite. `@secagg/schema`
 * calls these features modes, and has the table of their conflicts. This module names each mode by the option that
 * selects it.
 */
import { describeConflict, listConflicts, type Mode, MODE_NAMES, type Modes } from '@secagg/schema/internal/modes';

const OPTION_NAMES: Readonly<Record<Mode, string>> = {
  ...MODE_NAMES,
  layout: 'a signed layout (--owners, --input, --measures or --periods)',
  proofs: 'the proofs of --owners',
  watch: '--watch',
  xwing: '--sealing xwing',
};

/** How to resolve a conflict, by the mode that it excludes, or by `xwing`. */
const REMEDIES: Readonly<Partial<Record<Mode, string>>> = {
  otherUnit: 'it requires --unit request',
  xwing: 'add pad to --suites',
  lattice: 'add pad to --suites, or pass --verified-inputs off',
};

/** Describes the first two modes that cannot be combined, with the remedy. Returns undefined if there are none. */
export function explainConflict(modes: Modes): string | undefined {
  const conflict = listConflicts(modes).at(0);
  if (!conflict) return undefined;
  const remedy = REMEDIES[conflict.mode === 'xwing' ? 'xwing' : conflict.excluded];
  return `${describeConflict(conflict, OPTION_NAMES)}${remedy ? `; ${remedy}` : ''}`;
}
