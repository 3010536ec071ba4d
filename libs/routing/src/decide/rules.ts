/** Selects one of the ranked candidates by applying affinity and health. */
import { type Breaker } from '../health/breaker';
import { type RouteEntry, type RouteReason } from '../schemas';

/** A ranked candidate and its health for the caller of the request. */
export interface Candidate {
  readonly entry: RouteEntry;
  /** The open breaker that applies to the caller, or undefined if the model is healthy. */
  readonly breaker: Breaker | undefined;
  /** True if the model received routed traffic before its breaker opened. */
  readonly wasInUse: boolean;
  /** False if the spending ceiling leaves the model only as a last resort. */
  isAffordable: boolean;
}

export interface Selection {
  /** All candidates in the order in which to try them. */
  readonly order: readonly Candidate[];
  readonly reason: RouteReason;
}

/** The number of latest calls by which unhealthy models are compared. */
const COMPARED_CALLS = 10;

export interface SelectionRules {
  /** The candidate that the conversation already uses. */
  readonly current: Candidate | undefined;
  /** The model that the conversation had to leave, if the conversation may return to it. */
  readonly home: Candidate | undefined;
  /** Returns a healthy candidate that lost its rank through failures and that this request should retry. */
  readonly claimRetry: () => Candidate | undefined;
  /** Returns true if the request may probe the model behind a breaker. */
  readonly claimProbe: (breaker: Breaker) => boolean;
  /** True if the first candidate is the default model, and is first for lack of evidence. */
  readonly isDefault: boolean;
}

/** @param candidates in order of preference */
export function selectCandidate(candidates: readonly Candidate[], rules: SelectionRules): Selection {
  const { current, home, claimProbe, claimRetry, isDefault } = rules;
  const healthy = candidates.filter(({ breaker }) => !breaker);
  const unhealthy = candidates
    .filter(({ breaker }) => breaker)
    .sort((a, b) => getFailureRate(a) - getFailureRate(b) || Number(b === current) - Number(a === current));
  const order = [...healthy, ...unhealthy];
  const select = (first: Candidate, reason: RouteReason): Selection => ({
    order: [first, ...order.filter((candidate) => candidate !== first)],
    reason,
  });

  if (home && !home.breaker) return select(home, 'affinity');
  if (home?.breaker && claimProbe(home.breaker)) return select(home, 'probe');
  if (current && canContinue(current)) return select(current, 'affinity');
  // A conversation probes only its own model. Other requests probe a model if it outranks every healthy model, or if it
  // was in use before the incident, because the incident's failures may have lowered its rank.
  const firstHealthy = healthy.length > 0 ? candidates.indexOf(healthy[0]) : candidates.length;
  const probeTargets = current
    ? [current]
    : candidates.filter(({ wasInUse, isAffordable }, index) => (wasInUse && isAffordable) || index < firstHealthy);
  const probe = probeTargets.find(({ breaker }) => breaker && claimProbe(breaker));
  const retried = probe ?? (current ? undefined : claimRetry());
  if (retried) return select(retried, 'probe');
  if (healthy.length === 0) return { order, reason: 'least_bad' };
  return { order, reason: isDefault && healthy[0] === candidates[0] ? 'default' : 'ranked' };
}

/**
 * Moving a conversation is costly, so it stays on a model that is recovering. It also stays if the provider only
 * rejected requests, because those probably came from another conversation of the same caller.
 */
function canContinue({ breaker }: Candidate): boolean {
  const incident = breaker?.incident;
  return !incident || incident.successes > 0 || incident.cause === 'request';
}

function getFailureRate({ breaker }: Candidate): number {
  const calls = breaker?.calls.slice(-COMPARED_CALLS) ?? [];
  // A long history of successes must not favour a model whose latest calls have all failed.
  const sinceFirstFailure = calls.slice(
    Math.max(
      0,
      calls.findIndex(({ failure }) => failure),
    ),
  );
  return sinceFirstFailure.filter(({ failure }) => failure).length / Math.max(1, sinceFirstFailure.length);
}
