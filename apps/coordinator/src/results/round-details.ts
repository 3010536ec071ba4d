/** Describes one round, from memory while it is in the journal, and afterwards from its record. */
import { type ListedRound, type RoundDetails } from '@secagg/coordinator-api';
import { roundKey, type RoundState } from '@secagg/protocol/internal';
import { type ClusterHash, type RoundNumber, SecaggError } from '@secagg/schema';
import { type RuntimeState } from '../state/runtime-state';
import { type RoundLister } from './results';
import { roundAdvice } from './round-advice';
import { describeParticipation, hideNames } from './round-participation';

interface Sources {
  readonly finisher: { waitUntilWritten(key: string): Promise<void> };
  readonly rounds: Pick<RoundLister, 'list' | 'describeLive'>;
}

interface Query {
  readonly cluster: ClusterHash;
  readonly round: RoundNumber;
  /** Whether the caller may see which parties are present and which are missing. */
  readonly withParties: boolean;
}

/** The committee can take minutes to sign an abort, but its cause is already known. */
const explainLive = ({ phase, abortReason }: RoundState): ListedRound['advice'] =>
  roundAdvice({ phase, result: null }, abortReason ?? null);

/** @throws SecaggError `no_round` if the round does not exist or has expired, or `unavailable` until it is stored */
export async function buildRoundDetails(
  { journal, store }: Pick<RuntimeState, 'journal' | 'store'>,
  { finisher, rounds }: Sources,
  { cluster, round, withParties }: Query,
): Promise<RoundDetails> {
  const key = roundKey(cluster, round);
  await finisher.waitUntilWritten(key);
  const live = journal.state.rounds.get(key);
  const [found] = await rounds.list(cluster, round + 1, 1);
  // A round that has just finished may have no record yet.
  const listed = found?.round === round ? found : live && (await rounds.describeLive(live));
  if (!listed) throw new SecaggError('no_round', `cluster ${cluster} has no round ${round}`, { round });
  const participation = live
    ? listed.phase !== 'collecting' && describeParticipation(journal.state, live)
    : await store.participation.read(key);
  const isDecided = listed.phase === 'published' || listed.phase === 'aborted';
  return {
    ...listed,
    cluster,
    advice: listed.advice ?? (live && listed.phase !== 'published' ? explainLive(live) : null),
    participation: participation ? (withParties ? participation : hideNames(participation)) : null,
    has_transcript: isDecided && (listed.finished_at === null || (await store.transcripts.has(key))),
  };
}
