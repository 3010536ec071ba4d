/**
 * With `box.bound` or `pad.bound` disabled, boxes or keystreams use these constants instead of the round and router.
 */
import { wipe } from '@secagg/crypto';
import { padContext } from '@secagg/crypto/internal/pad/keystream';
import { openBoxPlaintext, seedsFromPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { domainMessage } from '@secagg/crypto/internal/transcript/hashing';
import {
  type Bytes,
  type MemberIndex,
  type PartyId,
  type RoundConfig,
  SecaggError,
  type SubsetMask,
} from '@secagg/schema';
import { type AnnouncedRound, type VerifiedRound } from '../../../../src/core/round/verified-round';
import { commitmentContext } from '../../../../src/core/wire/bindings';
import { isSwitchedOff } from '../../../support/disabled-checks';

const NOBODY = 'nobody' as PartyId;
const NOWHERE: Bytes = new Uint8Array(32);

export const boxAad = (round: AnnouncedRound, router: PartyId, member: number): Bytes =>
  isSwitchedOff('box.bound')
    ? domainMessage('box', NOWHERE, NOWHERE, NOBODY, member)
    : domainMessage('box', round.epoch.hash, round.configHash, router, member);

export function createPad({ suite, fleet, cluster, round }: RoundConfig, configHash: Bytes): AnnouncedRound['pad'] {
  const bound = padContext({ suite, fleet, cluster, round, configHash });
  const unbound = padContext({ suite, fleet, cluster, round: 1, configHash: NOWHERE });
  return (router) => (isSwitchedOff('pad.bound') ? unbound(NOBODY) : bound(router));
}

/** With `box.commitments` disabled, the seeds in a box are accepted unchecked. */
export function readSeeds(
  round: VerifiedRound,
  member: MemberIndex,
  router: PartyId,
  plaintext: Bytes,
  commitments: Bytes,
): Map<SubsetMask, Bytes> | undefined {
  const context = commitmentContext(round, router);
  try {
    return isSwitchedOff('box.commitments')
      ? seedsFromPlaintext(context.pieces, member, plaintext)
      : openBoxPlaintext(context, member, plaintext, commitments);
  } catch (error) {
    if (error instanceof SecaggError) return undefined;
    throw error;
  } finally {
    wipe(plaintext);
  }
}
