/** Looks up rounds in memory and reports their status. Rounds that have left memory are read from their records. */
import { highestRoundNumber } from '@secagg/protocol/internal/core/coordinator/numbering';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import {
  type ClusterHash,
  type OpenRound,
  type RoundNumber,
  type RoundPhase,
  type RoundStatus,
  SecaggError,
} from '@secagg/schema';
import { decisionMessage } from '@secagg/schema/internal/messages/round';
import { type CoordinatorJournal } from '../journal/journal';
import { type RoundStore } from '../store/round-store';
import { type ContributionStore } from './contributions';

/** Maps each phase to the input that it waits for. Final phases have no entry. */
export const waitOfPhase: Partial<Record<RoundPhase, 'contributions' | 'reports' | 'votes' | 'answers'>> = {
  collecting: 'contributions',
  checking: 'reports',
  voting: 'votes',
  aborting: 'votes',
  answering: 'answers',
};

/** Returns the cluster's rounds that are accepting contributions, in ascending order. */
export const collectingRounds = (state: CoordinatorState, cluster: string): RoundState[] =>
  [...state.rounds.values()]
    .filter(({ phase, verified: round }) => phase === 'collecting' && round.config.cluster === cluster)
    .sort((a, b) => a.verified.config.round - b.verified.config.round);

/** Returns the lowest collecting round above `after`, so that a node that proceeds in order misses none. */
export function openRoundAfter(state: CoordinatorState, cluster: string, after: number): OpenRound | undefined {
  const found = collectingRounds(state, cluster).find(({ verified: round }) => round.config.round > after);
  return found && toOpenRound(found);
}

export const toOpenRound = ({ verified: round }: RoundState): OpenRound => ({
  announcement: round.announcement,
  epoch_certificate: round.epoch.certificate,
});

export async function getRoundStatus(contributionStore: ContributionStore, round: RoundState): Promise<RoundStatus> {
  const { cluster, round: number } = round.verified.config;
  const counted = await contributionStore.count(roundKey(cluster, number), round);
  return {
    cluster,
    round: number,
    phase: round.phase,
    // The round may have closed during the count.
    contributions: round.phase === 'collecting' ? counted : round.accepted.size,
    ...(round.phase === 'aborted' && round.decision ? { decision: round.decision.decision } : {}),
  };
}

/** Returns a round's status from its stored record. Throws `no_round` if the round was never announced. */
export async function recordedStatus(
  store: Pick<RoundStore, 'finishedRound'>,
  cluster: ClusterHash,
  round: RoundNumber,
): Promise<RoundStatus> {
  const record = await store.finishedRound(roundKey(cluster, round));
  if (!record) throw new SecaggError('no_round', `cluster ${cluster} has no round ${round}`, { round });
  const { phase, contributions, decision } = record;
  return { cluster, round, phase, contributions, ...(decision ? { decision: decisionMessage.decode(decision) } : {}) };
}

/**
 * Returns the in-memory round that a request targets. Throws `stale_round` if it has left memory, or `no_round` if it
 * never existed.
 */
export function liveRound(state: CoordinatorState, cluster: ClusterHash, round: RoundNumber): RoundState {
  const found = state.rounds.get(roundKey(cluster, round));
  if (found) return found;
  if (round <= highestRoundNumber(state, cluster))
    throw new SecaggError('stale_round', `round ${round} has finished`, { round });
  throw new SecaggError('no_round', `round ${round} does not exist`, { round });
}

/** Like {@link liveRound}, but catches up with other replicas before concluding that the round is missing. */
export async function knownRound(
  journal: CoordinatorJournal,
  cluster: ClusterHash,
  round: RoundNumber,
): Promise<RoundState> {
  const found = journal.state.rounds.get(roundKey(cluster, round));
  if (found) return found;
  await journal.fresh();
  return liveRound(journal.state, cluster, round);
}
