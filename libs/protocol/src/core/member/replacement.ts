/**
 * Records when a member's epochs were replaced, which starts their grace period (docs/design/protocol.md, "The end of
 * an epoch").
 */
import { type EpochCertificate } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { canReach, isCurrent } from '../epoch/verified-epoch';
import { certificateOf } from '../fleet/fleet-view';
import { isSignedBy } from '../wire/documents';
import { type MemberEvent, type MemberState } from './state';

/**
 * Returns events that mark the seats below `successor` as replaced, and that update the times of replaced seats.
 * @param deadlines The deadline of each epoch's last known round.
 */
export function recordReplacements(
  { seats }: MemberState,
  successor: number,
  deadlines: ReadonlyMap<number, number>,
  nowMs: number,
): MemberEvent[] {
  return [...seats].flatMap(([epoch, { replaced }]): MemberEvent[] => {
    if (!replaced && epoch >= successor) return [];
    // Use the earlier time, so that a clock that was ahead cannot extend the lifetime of secrets.
    const atMs = Math.min(nowMs, replaced?.atMs ?? nowMs);
    const deadlineMs = Math.max(Math.ceil(deadlines.get(epoch) ?? 0), replaced?.deadlineMs ?? 0);
    const isRecorded = atMs === replaced?.atMs && deadlineMs === replaced.deadlineMs;
    return isRecorded ? [] : [{ type: 'epoch-replaced', epoch, atMs, deadlineMs }];
  });
}

/** Returns the time at which the grace period of each replaced epoch starts. */
export function listGraceStarts({ seats }: MemberState): Map<number, number> {
  const starts = new Map<number, number>();
  for (const [epoch, { replaced }] of seats)
    if (replaced) starts.set(epoch, Math.max(replaced.atMs, replaced.deadlineMs));
  return starts;
}

/**
 * Returns whether a certificate shows that earlier epochs have been replaced, even if the latest documents no longer
 * allow its own epoch. It needs the signatures of t parties that are still candidates, so at least one is honest.
 */
export function provesReplacement(state: MemberState, { body, signatures }: EpochCertificate, nowMs: number): boolean {
  const { view } = state;
  const epoch = epochMessage.decode(body);
  if (!canReach(state, epoch.epoch, state.highestEpoch) || !isCurrent(view, epoch, nowMs)) return false;
  if (signatures.length !== epoch.members.length) return false;
  const signers = epoch.members.filter(({ id }, index) => {
    const key = view.certificates.get(id)?.public_key;
    return key && isSignedBy(epochMessage, view.fleet, { body, signature: signatures[index] }, key);
  });
  // Only a change of the roster can explain a signature that does not verify.
  if (epoch.roster_version === view.roster.version && signers.length < signatures.length) return false;
  const { candidates, threshold } = view.policy.committee;
  const trusted = signers.filter(
    ({ id }) => candidates.includes(id) && unlessRefused(() => certificateOf(view, id, 'committee', nowMs)),
  );
  return trusted.length >= threshold;
}
