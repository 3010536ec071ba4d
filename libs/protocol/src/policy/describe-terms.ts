/** Derives the texts for operators and members from the declarations of the terms. */
import { type ClusterPolicy } from '@secagg/schema';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { type ExpectedRound } from '../core/round/pair-minimum';
import { TERM_LIST } from './all-terms';
import { type Consent, type Member, type Optional, type Term } from './term';
import { type SignedCluster } from './draft';

/** Returns the texts that apply. If several terms have the same text, it appears once. */
const collect = (read: (term: Term<unknown>) => readonly Optional[] | undefined): string[] => [
  ...new Set(TERM_LIST.flatMap(([, term]) => read(term) ?? []).filter((text) => typeof text === 'string')),
];

export const describePairs = (pairs: SignedPairs): string =>
  collect((term) => (term.scope === 'layout' ? [term.describe?.(pairs)] : [])).join('; ');

/** Lists each value that differs, with its earlier value. */
export const listChanges = (before: SignedCluster, after: SignedCluster): string[] =>
  collect(({ wording }) => {
    const earlier = wording.show?.(before) ?? {};
    return Object.entries(wording.show?.(after) ?? {}).map(
      ([label, value]) => value !== earlier[label] && `${label}: ${value} (was: ${earlier[label]})`,
    );
  });

export const warnAboutTerms = (signed: SignedCluster, expected: ExpectedRound): string[] =>
  collect(({ wording }) => wording.warn?.(signed, expected));

export const warnAboutChanges = (before: ClusterPolicy, after: ClusterPolicy): string[] =>
  collect(({ wording }) => wording.warnAboutChange?.(before, after));

/** Returns what the terms add to the guarantee that a node's owner accepts. */
export function describeConsent(signed: SignedCluster, member: Member): Consent {
  const texts = TERM_LIST.flatMap(([, { wording }]) => wording.consent?.(signed, member) || []);
  return { full: texts.flatMap(({ full }) => full), summary: texts.flatMap(({ summary }) => summary) };
}
