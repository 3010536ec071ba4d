/**
 * Lets a coordinator that has lost its database continue above the numbers that the committee has signed
 * (docs/design/protocol.md, "Numbers and backups").
 *
 * A proof is verified only with the keys on the current roster. Earlier rosters and announcements prove nothing,
 * because a replaced key may have been stolen.
 */
import { type Decision, type Epoch, type EpochCertificate, SecaggError, type VoteBody } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { type ProgressProof } from '@secagg/schema/internal/messages/progress-proof';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { epochHash } from '../epoch/verified-epoch';
import { certificateOf, type FleetView } from '../fleet/fleet-view';
import { type Step } from '../role';
import { isSignedBy, sameBytes } from '../wire/documents';
import {
  cappedSkipSince,
  computeEpochSkip,
  findEarliestStart,
  highestRoundNumber,
  isSkippedEpoch,
  resumeAt,
} from './numbering';
import { noChange } from './round-helpers';
import { type CoordinatorEvent, type CoordinatorState } from './state';

/**
 * Skips the numbers in a proof and those that may have followed them. A proof of numbers that the state has used or
 * skipped has no effect, so repeated proofs never add up.
 * @throws SecaggError `bad_signature` if too few current candidates have signed, or `no_decision` if the decision does
 * not open a round of the epoch.
 */
export function receiveProgressProof(
  state: CoordinatorState,
  { epoch_certificate: certificate, decision }: ProgressProof,
  nowMs: number,
): Step<CoordinatorEvent> {
  const { view, numbering, latestRound } = state;
  const epoch = epochMessage.decode(certificate.body);
  const signers = verifySigners(view, epoch, certificate, nowMs);
  const opened = decision && verifyOpening(view, epoch, certificate, signers, decision);
  const earliestMs = findEarliestStart(view, epoch.not_after_ms);
  const skip = cappedSkipSince(earliestMs, nowMs);

  const isRoundLost = opened && isUnknownRound(state, opened);
  if (!isRoundLost && !isLostEpoch(state, epoch, certificate)) return noChange;
  // The state may also lack later epochs and rounds of any cluster, unless a recovery has already skipped them.
  const isFirstRecovery = !isSkippedEpoch(state, epoch.epoch);
  const reached = new Map(isFirstRecovery ? latestRound : []);
  if (isRoundLost) reached.set(opened.cluster, opened.round);
  return resumeAt(state, nowMs, {
    rounds: [...reached].map(([cluster, round]) => [
      cluster,
      Math.max(round + skip, highestRoundNumber(state, cluster)),
    ]),
    otherRounds: Math.max(numbering.skipped, skip),
    epochs: isFirstRecovery ? epoch.epoch + computeEpochSkip(earliestMs, nowMs) : numbering.epochsSkippedTo,
  });
}

function isLostEpoch(state: CoordinatorState, { epoch }: Epoch, { body }: EpochCertificate): boolean {
  // Requests for seats are unsigned, so an attacker who once impersonated the coordinator may have a distant epoch that
  // never completed. It would move a working coordinator beyond the numbers that the members accept. A coordinator is
  // not working until it has completed an epoch since its latest recovery, because its backup may predate another one.
  if (state.epoch && !isSkippedEpoch(state, state.epoch.body.epoch)) return false;
  // A new coordinator counts its failed setups from 1, so an equal number alone does not identify an epoch.
  const proposed = state.epochs.get(epoch)?.body;
  if (proposed && sameBytes(proposed, body)) return false;
  return !isSkippedEpoch(state, epoch);
}

const isUnknownRound = ({ latestRound, numbering }: CoordinatorState, { cluster, round }: VoteBody): boolean =>
  round > Math.max(latestRound.get(cluster) ?? 0, numbering.skippedTo.get(cluster) ?? 0);

/**
 * Returns the indexes of the members whose signatures verify with their current keys. Any t of them include an honest
 * member. Requiring all would reject the proof as soon as one member has renewed its key or left the fleet.
 */
function verifySigners(view: FleetView, epoch: Epoch, certificate: EpochCertificate, nowMs: number): Set<number> {
  const { candidates, threshold } = view.policy.committee;
  const signers = new Set<number>();
  for (const [index, { id }] of epoch.members.entries()) {
    const key = unlessRefused(() => certificateOf(view, id, 'committee', nowMs))?.public_key;
    const signature = certificate.signatures.at(index);
    if (!key || !signature || !candidates.includes(id)) continue;
    if (isSignedBy(epochMessage, view.fleet, { body: certificate.body, signature }, key)) signers.add(index);
  }
  if (signers.size >= threshold) return signers;
  const problem = `epoch ${epoch.epoch}: expected signatures from ${threshold} current candidates, got ${signers.size}`;
  throw new SecaggError('bad_signature', problem, { epoch: epoch.epoch });
}

/**
 * Verifies that t of the signers voted to open a round. An abort is not accepted, because members abort any round that
 * the coordinator's key has announced, whereas an opened round has a number that routers have accepted.
 */
function verifyOpening(
  view: FleetView,
  epoch: Epoch,
  certificate: EpochCertificate,
  signers: ReadonlySet<number>,
  { body, votes }: Decision,
): VoteBody {
  const vote = voteBodyMessage.decode(body);
  const at = { round: vote.round };
  if (vote.kind !== 'ready' || !sameBytes(vote.epoch_hash, epochHash(certificate.body)))
    throw new SecaggError('no_decision', `the decision does not open a round of epoch ${epoch.epoch}`, at);
  const voters = [...signers].filter((index) => {
    const signature = votes.find(({ member }) => member === index)?.signature;
    return signature && isSignedBy(voteBodyMessage, view.fleet, { body, signature }, epoch.members[index].vote_key);
  });
  const { threshold } = view.policy.committee;
  if (voters.length >= threshold) return vote;
  const problem = `round ${vote.round}: expected votes from ${threshold} current candidates, got ${voters.length}`;
  throw new SecaggError('bad_signature', problem, at);
}
