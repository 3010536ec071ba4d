/**
 * Reports features of a cluster that cannot be combined, such as signed pairs and a lattice suite. `@secagg/schema`
 * calls these features modes, and has the table of their conflicts. This module names each mode by the option that
 * selects it.
 *
 * A conflict that earlier releases accepted is "tolerated", and causes only a warning.
 */
import { type PolicyTerms } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { describeConflict, getModes, listConflicts, type Mode, MODE_NAMES, type Modes } from '@secagg/schema/internal';
import { UsageError } from '../../../base/output';

const OPTION_NAMES: Readonly<Record<Mode, string>> = {
  ...MODE_NAMES,
  layout: 'a signed layout (--owners, --input, --measures or --periods)',
  pairs: '--owners',
  proofs: 'the proofs of --owners',
  watch: '--watch',
  xwing: '--sealing xwing',
};

/** How to resolve a conflict, by the mode that it excludes. */
const REMEDIES: Readonly<Partial<Record<Mode, string>>> = {
  otherUnit: 'it requires --unit request',
  lattice: 'add pad to --suites, or pass --verified-inputs off',
};

/** @throws UsageError if two of the modes cannot be combined */
export function rejectConflicts(modes: Modes): void {
  const conflict = listConflicts(modes).find(({ isTolerated }) => !isTolerated);
  if (!conflict) return;
  const remedy = REMEDIES[conflict.excluded];
  throw new UsageError(`${describeConflict(conflict, OPTION_NAMES)}${remedy ? `; ${remedy}` : ''}`);
}

/** Describes the cluster's tolerated conflicts. */
export function warnAboutConflicts(terms: PolicyTerms, cluster: ClusterPolicy): string[] {
  const conflicts = listConflicts(getModes({ ...terms, ...cluster }));
  return conflicts.filter(({ isTolerated }) => isTolerated).map((conflict) => describeConflict(conflict, OPTION_NAMES));
}
