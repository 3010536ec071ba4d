/** Describes the outcomes of requests in words, for the account and its symptoms. */
import { type Outcome, type Outcomes } from '../store/observations/claims/outcomes';

/** The verbs in the number of their subject, and the name of the period's round if it is known. */
type Words = Readonly<Record<'are' | 'were', string> & { round: string | undefined }>;

/** A sentence lists the outcomes in this order. */
const PREDICATES: Readonly<Record<Outcome, (words: Words) => string>> = {
  waiting: ({ are, round = 'the next round' }) => `${are} waiting for ${round}`,
  in_round: ({ are, round = 'a round' }) => `${are} waiting for the outcome of ${round}`,
  published: ({ were }) => `${were} published`,
  carried: ({ are }) => `${are} carried to a later round`,
  encrypted: () => 'stayed encrypted',
  missed_round: ({ round = 'a round' }) => `missed ${round}`,
  period_restarted: ({ were }) => `${were} dropped when the fleet restarted its period`,
  expired: () => 'expired while waiting for a round',
  abandoned: ({ were }) => `${were} sent to a round whose outcome is unknown`,
  other_copy: ({ were, round = 'a round' }) => `${were} due in ${round}, which another copy of this node joined`,
  before_first_period: () => "arrived before this node's first full period",
  unlisted: () => 'had an unlisted model',
  unsampled: ({ were }) => `${were} outside the random sample`,
  displaced: ({ were }) => `${were} dropped because a round uses either signals or reports`,
  routed: ({ were }) => `${were} routed outside the trial`,
  compared: ({ were }) => `${were} drawn for a shared comparison`,
  later_attempt: () => 'repeated an earlier attempt',
  unverified_mark: () => "had a comparison's mark that the node cannot verify",
  stale: ({ were }) => `${were} reported more than a period late`,
};

export const formatRequests = (requests: number): string =>
  `${requests.toLocaleString('en-US')} ${requests === 1 ? 'request' : 'requests'}`;

export const getPredicate = (outcome: Outcome, requests: number, round?: string): string =>
  PREDICATES[outcome](requests === 1 ? { are: 'is', were: 'was', round } : { are: 'are', were: 'were', round });

/** Returns a clause such as "1,240 were published" for each outcome that has requests. */
export const listOutcomeClauses = (outcomes: Outcomes, round?: string): { outcome: Outcome; text: string }[] =>
  (Object.keys(PREDICATES) as Outcome[]).flatMap((outcome) => {
    const requests = outcomes[outcome];
    return requests
      ? { outcome, text: `${requests.toLocaleString('en-US')} ${getPredicate(outcome, requests, round)}` }
      : [];
  });

/** Returns a clause such as "1,240 were published and 310 stayed encrypted". */
export function formatOutcomes(outcomes: Outcomes, round?: string): string {
  const clauses = listOutcomeClauses(outcomes, round).map(({ text }) => text);
  return clauses.length > 1 ? `${clauses.slice(0, -1).join(', ')} and ${clauses.at(-1)}` : clauses[0];
}
