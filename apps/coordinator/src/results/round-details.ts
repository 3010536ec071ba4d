/** Describes one round, from memory while it is in the journal, and afterwards from its record. */
import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import { type RoundDetails } from '@secagg/coordinator-api/coordinator/round-details';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type ClusterHash, type RoundNumber, SecaggError } from '@secagg/schema';
import { explainAbsences, findAbsences, type PollRecords } from '../fleet/round-attendance';
import { type KnownAbsences } from '../store/attendance-store';
import { type RuntimeState } from '../state/runtime-state';
import { type RoundLister } from './results';
import { roundAdvice } from './round-advice';
import { describeParticipation, hideNames, toParties } from './round-participation';

interface Sources extends PollRecords {
  readonly finisher: { waitUntilWritten(key: string): Promise<void> };
  readonly rounds: Pick<RoundLister, 'list' | 'describeLive' | 'readAttendance'>;
}

interface Query {
  readonly cluster: ClusterHash;
  readonly round: RoundNumber;
  /** Whether the caller may see which parties are present and which are missing. */
  readonly withParties: boolean;
}

/** The committee can take minutes to sign an abort, but its cause is already known. */
const explainLive = ({ phase, abortReason }: RoundState, absences: KnownAbsences | undefined): ListedRound['advice'] =>
  roundAdvice({ phase, result: null, absences }, abortReason ?? null);

/** @throws SecaggError `no_round` if the round does not exist or has expired, or `unavailable` until it is stored */
export async function buildRoundDetails(
  { journal, store, now }: Pick<RuntimeState, 'journal' | 'store' | 'now'>,
  sources: Sources,
  { cluster, round, withParties }: Query,
): Promise<RoundDetails> {
  const { finisher, rounds } = sources;
  const key = roundKey(cluster, round);
  await finisher.waitUntilWritten(key);
  const live = journal.state.rounds.get(key);
  const [found] = await rounds.list(cluster, round + 1, 1);
  // A round that has just finished may have no record yet.
  const listed = found?.round === round ? found : live && (await rounds.describeLive(live));
  if (!listed) throw new SecaggError('no_round', `cluster ${cluster} has no round ${round}`, { round });
  const recorded = live
    ? listed.phase !== 'collecting' && describeParticipation(journal.state, live)
    : await store.participation.read(key);
  const absences =
    live?.phase === 'aborting'
      ? explainAbsences(live, sources, now())
      : findAbsences(await rounds.readAttendance(cluster), round);
  const participation = recorded && {
    ...recorded,
    ...(absences?.declined.length ? { declined: toParties(absences.declined) } : {}),
  };
  const isDecided = listed.phase === 'published' || listed.phase === 'aborted';
  return {
    ...listed,
    cluster,
    advice: listed.advice ?? (live && listed.phase !== 'published' ? explainLive(live, absences) : null),
    participation: participation ? (withParties ? participation : hideNames(participation)) : null,
    has_transcript: isDecided && (listed.finished_at === null || (await store.transcripts.has(key))),
  };
}
