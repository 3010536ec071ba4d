/** Derives the release that a policy needs from its terms. A party rejects a policy that has an unknown field. */
import { type PolicyTerms } from '../core/fleet/authority';
import { TERM_LIST } from './all-terms';

export const compareReleases = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });

const findLatest = (releases: readonly string[]): string =>
  releases.reduce((a, b) => (compareReleases(a, b) < 0 ? b : a));

const DATED_TERMS = TERM_LIST.flatMap(([, { since }]) => since ?? []);

/** The oldest release that reads every policy that this one can sign. */
export const POLICY_RELEASE = findLatest(DATED_TERMS.map(({ release }) => release));

/** Returns the release that the parties need for the terms that `next` adds, or undefined if it adds none to check. */
export function findRequiredRelease(current: PolicyTerms, next: PolicyTerms): string | undefined {
  const added = DATED_TERMS.filter(({ isSigned }) => {
    const [had, has] = [current, next].map((policy) =>
      policy.clusters.some((cluster) => isSigned({ policy, cluster })),
    );
    return has && !had;
  });
  return added.length > 0 ? findLatest(added.map(({ release }) => release)) : undefined;
}
