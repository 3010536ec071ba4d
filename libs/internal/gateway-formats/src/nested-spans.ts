/**
 * Declares which of two nested spans decides how their call counts, and the names by which the store matches them.
 * The child is closer to the provider, so it decides, unless it is skipped and the parent shows more.
 */
import { ending, endingNear, type SkipReason, type SpanEvidence, type SpanPlace } from './rows';

/** For each reason to skip a child, the parents that are skipped with it. The keys are part of stored names. */
const OVERRIDDEN: Readonly<Partial<Record<SkipReason, readonly SpanEvidence[]>>> = {
  // A rejected request has no output, so a parent's output comes from another attempt.
  caller_failure: ['assumed_success', 'unexplained_failure', 'model_failure'],
  rate_limit: ['assumed_success', 'unexplained_failure', 'model_failure'],
  // These reasons can follow from a missing response alone, so a parent that states the ending knows better.
  client_gone: ['output', 'assumed_success', 'unexplained_failure'],
  call_type: ['output', 'assumed_success', 'unexplained_failure'],
};
const REASONS = Object.keys(OVERRIDDEN) as SkipReason[];
const FAILURES: readonly SpanEvidence[] = ['unexplained_failure', 'model_failure', 'timeout'];
const WITHOUT_ANSWER: readonly SpanEvidence[] = ['output', 'assumed_success', ...FAILURES];

export interface SkippedChild {
  readonly reason: SkipReason;
  readonly place: SpanPlace;
}

export const canSkipParent = (reason: SkipReason): boolean => reason in OVERRIDDEN;

/** Lists the reasons for which a skipped child overrides a parent with this evidence. */
export const listOverridingReasons = (evidence: SpanEvidence): SkipReason[] =>
  REASONS.filter((reason) => OVERRIDDEN[reason]?.includes(evidence));

const listNames = (kind: string, id: string | undefined, place: SpanPlace): string[] =>
  id === undefined ? [] : endingNear(`${kind}:${place.trace}/${id}`, place);

/** Returns the name that a skipped child stores for its parent to find. */
export const nameSkippedChild = ({ reason, place }: SkippedChild): string =>
  ending(`${reason}:${place.trace}/${place.parent}`, place);

/** Returns a second name of a skipped child, without its reason and time, so that most parents need one lookup. */
export const nameAnySkippedChild = (trace: string, parent: string | undefined): string => `skipped:${trace}/${parent}`;

/** Returns the name that a span stores for its child to find. The most common evidence needs none. */
export const nameEvidence = (place: SpanPlace, evidence: SpanEvidence): string | undefined =>
  evidence === 'answer' ? undefined : ending(`${evidence}:${place.trace}/${place.span}`, place);

/** Lists the names that a span's relatives have stored, if they ended together with it. */
export const namesOf = {
  parent: (place: SpanPlace): string[] => listNames('outer', place.parent, place),
  failedParent: (place: SpanPlace): string[] => FAILURES.flatMap((kind) => listNames(kind, place.parent, place)),
  parentWithoutAnswer: (place: SpanPlace): string[] =>
    WITHOUT_ANSWER.flatMap((kind) => listNames(kind, place.parent, place)),
  overriddenParent: ({ reason, place }: SkippedChild): string[] =>
    (OVERRIDDEN[reason] ?? []).flatMap((kind) => listNames(kind, place.parent, place)),
  countedSibling: (place: SpanPlace): string[] => listNames('inner', place.parent, place),
  countedChild: (place: SpanPlace): string[] => listNames('inner', place.span, place),
  skippedChild: (place: SpanPlace, reason: SkipReason): string[] => listNames(reason, place.span, place),
  overridingChild: (place: SpanPlace, evidence: SpanEvidence): string[] =>
    listOverridingReasons(evidence).flatMap((reason) => listNames(reason, place.span, place)),
};

/** Lists the names of the spans that make up for a failed span without a model. The first is specific to that span. */
export const listSubstitutes = (place: SpanPlace, evidence: SpanEvidence): string[] => [
  ...namesOf.countedChild(place),
  ...namesOf.overridingChild(place, evidence),
  ...namesOf.failedParent(place),
];
