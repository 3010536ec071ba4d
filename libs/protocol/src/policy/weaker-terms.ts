/** Compares the values on which a member's guarantee relies with those of earlier policies. */
import * as z from 'zod';
import { getFlag, OPTION_TERMS } from './all-terms';
import { type Reliance } from './term';
import { type SignedCluster } from './draft';

/** The relied values by key. A value is absent if it is unknown, as in the records of earlier releases. */
export type ReliedTerms = Readonly<Record<string, unknown>>;

const RELIANCES = OPTION_TERMS.flatMap(([, term]) =>
  term.weaker.map((reliance) => ({ reliance, option: getFlag(term) })),
);

export const reliedTermsSchema: z.ZodType<ReliedTerms> = z.object(
  Object.fromEntries(RELIANCES.map(({ reliance: { key, schema } }) => [key, schema.optional()])),
);

export const getReliedTerms = (signed: SignedCluster): ReliedTerms =>
  Object.fromEntries(RELIANCES.map(({ reliance }) => [reliance.key, reliance.read(signed)]));

export interface WeakerTerm {
  /** The option of `secagg fleet policy` that sets the term. */
  readonly option: string;
  /** A clause that states the term before and after the change. */
  readonly change: string;
  /** The strongest earlier value, or the combination of the earlier values. */
  readonly earlier: unknown;
  readonly notice: Reliance['notice'];
}

/** Lists each term that is weaker than in one of the earlier policies. */
export const listWeakerTerms = (stated: readonly ReliedTerms[], active: ReliedTerms): WeakerTerm[] =>
  RELIANCES.flatMap(({ reliance: { key, describeWeaker, combine, notice }, option }) => {
    const stronger = stated
      .map((terms) => terms[key])
      .filter((value) => value !== undefined && describeWeaker(value, active[key]));
    if (stronger.length === 0) return [];
    const earlier =
      combine?.(stronger, active[key]) ??
      stronger.reduce((strongest, value) => (describeWeaker(value, strongest) ? value : strongest));
    return [{ option, change: describeWeaker(earlier, active[key]) as string, earlier, notice }];
  });
