/** Compares a cluster with the recommended fleet (docs/design/adr/0315-one-command-converts-a-fleet.md). */
import { type Owners } from '../core/fleet/recommended-terms';
import { TERM_LIST } from './all-terms';
import { type SignedCluster } from './draft';
import { type TermName } from './choices';

export interface NamedProtection {
  readonly term: TermName;
  readonly name: string;
  readonly declinedBy: string | null;
  readonly appliesToFleet: boolean;
}

const PROTECTIONS = TERM_LIST.flatMap(([term, { protection, scope }]) =>
  protection ? [{ ...protection, term, appliesToFleet: scope === 'fleet' }] : [],
);

/** @param options the values of a command's options by flag, in which a flag without a value is `true` */
export const listDeclined = (
  options: Readonly<Record<string, string | undefined>>,
): (NamedProtection & { readonly declinedBy: string })[] =>
  PROTECTIONS.flatMap(({ declinedBy, ...protection }) => {
    if (declinedBy === null) return [];
    const [flag, value = 'true'] = declinedBy.split(' ');
    return options[flag] === value ? { ...protection, declinedBy } : [];
  });

/**
 * Lists the protections that are recommended for these owners, and that the cluster lacks.
 * @param declined the options with which the operator has declined protections
 */
export function listMissing(
  signed: SignedCluster,
  owners: Owners,
  declined: readonly string[] = [],
): NamedProtection[] {
  const missing = PROTECTIONS.filter(({ isMissing }) => isMissing(signed, owners));
  const unwanted = missing.filter(({ declinedBy }) => declinedBy !== null && declined.includes(declinedBy));
  return missing.filter(({ term, needs = [] }) => !unwanted.some((other) => [term, ...needs].includes(other.term)));
}

/** States the effects of the protections that an upgrade adds. */
export const describeAdditions = (before: SignedCluster, after: SignedCluster): string[] =>
  PROTECTIONS.filter(({ isMissing }) => isMissing(before, 'several') && !isMissing(after, 'several')).flatMap(
    (protection) => protection.describeAddition?.(after.cluster) || [],
  );
