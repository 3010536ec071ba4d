/** Compares the values on which a member's guarantee relies with those of earlier policies. */
import { type ClusterHash } from '@secagg/schema';
import * as z from 'zod';
import { type FleetView, listEligibleRouters } from '../core/fleet/fleet-view';
import { getFlag, OPTION_TERMS } from './all-terms';
import { type ClusterWithRoster, type Reliance } from './term';

/** The relied values by key. A value is absent if it is unknown, as in the records of earlier releases. */
export type ReliedTerms = Readonly<Record<string, unknown>>;

const RELIANCES = OPTION_TERMS.flatMap(([, term]) =>
  term.weaker.map((reliance) => ({ reliance, option: getFlag(term) })),
);

export const reliedTermsSchema: z.ZodType<ReliedTerms> = z.object(
  Object.fromEntries(RELIANCES.map(({ reliance: { key, schema } }) => [key, schema.optional()])),
);

export const getReliedTerms = (signed: ClusterWithRoster): ReliedTerms =>
  Object.fromEntries(RELIANCES.map(({ reliance }) => [reliance.key, reliance.read(signed)]));

/** Returns undefined if the policy does not list the cluster. */
export function findReliedTerms(view: FleetView, hash: ClusterHash): ReliedTerms | undefined {
  const { policy } = view;
  const cluster = policy.clusters.find((entry) => entry.cluster === hash);
  return cluster && getReliedTerms({ policy, cluster, roster: listEligibleRouters(view, { members: [] }) });
}

/** An empty record belongs to a node that has accepted no terms yet, and not to an earlier release. */
const readValue = ({ key, unrecorded }: Reliance, terms: ReliedTerms): unknown =>
  terms[key] === undefined && Object.values(terms).some((value) => value !== undefined) ? unrecorded : terms[key];

export interface WeakerTerm {
  /** The option of `secagg fleet policy` that sets the term. */
  readonly option: string;
  /** A clause that states the term before and after the change. */
  readonly change: string;
  readonly note: Reliance['note'];
}

/** Lists each term that is or may be weaker than in one of the earlier policies. */
export const listWeakerTerms = (stated: readonly ReliedTerms[], active: ReliedTerms): WeakerTerm[] =>
  RELIANCES.flatMap(({ reliance, option }) => {
    const { key, describeWeaker, combine, note } = reliance;
    const stronger = stated
      .map((terms) => readValue(reliance, terms))
      .filter((value) => value !== undefined && describeWeaker(value, active[key]));
    if (stronger.length === 0) return [];
    const earlier = combine?.(stronger, active[key]) ?? stronger[0];
    return [{ option, change: describeWeaker(earlier, active[key]) as string, note }];
  });

export const listTermsNeedingConsent = (accepted: ReliedTerms, active: ReliedTerms): WeakerTerm[] =>
  listWeakerTerms([accepted], active).filter(({ note }) => !note);

/** Adds the stronger and the unrecorded terms of a policy to the accepted terms. A weaker term never enters them. */
export const strengthenTerms = (accepted: ReliedTerms, active: ReliedTerms): ReliedTerms =>
  Object.fromEntries(
    RELIANCES.map(({ reliance }) => [
      reliance.key,
      chooseValue(reliance, readValue(reliance, accepted), active[reliance.key]),
    ]),
  );

function chooseValue({ describeWeaker, note, record }: Reliance, earlier: unknown, active: unknown): unknown {
  if (active === undefined) return earlier;
  if (earlier === undefined || note) return active;
  if (describeWeaker(earlier, active)) return earlier;
  return record ? record(earlier, active) : active;
}
