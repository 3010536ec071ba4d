/** Submits contributions from routers that the test itself controls. */
import { setTimeout as pause } from 'node:timers/promises';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound, verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes, type OpenRound, type ProblemCode, SecaggError } from '@secagg/schema';
import { retryUntil, type Fixture } from './fixture';

/** Verifies a round's announcement. Returns undefined if the fleet documents have changed since the announcement. */
export async function verifyOpenRound(
  { fleet, coordinator }: Fixture,
  open: OpenRound,
): Promise<VerifiedRound | undefined> {
  const documents = await retryUntil('the fleet documents', 30_000, () => coordinator.fleet());
  const view = verifyFleet(fleet.authority.publicKey, documents);
  try {
    return verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, Date.now()), open.announcement);
  } catch (error) {
    if (error instanceof SecaggError) return undefined;
    throw error;
  }
}

/** Submits a contribution, and retries until the round's deadline while the coordinator is unavailable. */
export async function submit(
  { coordinator }: Fixture,
  { config }: VerifiedRound,
  bytes: Bytes,
): Promise<'accepted' | ProblemCode> {
  while (Date.now() < config.deadline_ms) {
    try {
      await coordinator.contribute(config.cluster, config.round, bytes);
      return 'accepted';
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (error.code !== 'unavailable') return error.code;
    }
    await pause(40);
  }
  return 'unavailable';
}
