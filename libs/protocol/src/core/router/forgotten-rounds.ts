/**
 * Charges a published round that includes this router although its ledger lacks the charge, because its state was
 * rolled back or a copy of it is running (docs/design/protocol.md, "Forgotten rounds").
 *
 * Costs add up as in the ledger's zCDP filter (Feldman and Zrnic, "Individual Privacy Accounting via a Renyi Filter",
 * 2021). The filter cannot reject a cost that has already been incurred, so the charge may exceed the budget.
 */
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { addPastRound } from '@secagg/dp-noise/internal/ledger/state';
import { type RoundConfig } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { ownKey } from '../fleet/fleet-view';
import { type OpenedRound } from '../result/audited-round';
import { chargeEndMs, withNoise } from '../round/privacy';
import { addSampledRound } from '../../stored-rounds/sampled-ledger';
import { type Identity, sameBytes } from '../wire/documents';
import { MAX_SETTLED_ROUNDS, type RouterEvent, type RouterState } from './state';

/** The number of forgotten rounds that the state lists. Once the list is full, lower rounds are ignored. */
const MAX_FORGOTTEN_ROUNDS = 256;

type ForgottenRoundCharged = Extract<RouterEvent, { type: 'forgotten-round-charged' }>;

/**
 * Returns the event that charges a round, or no event if the ledger needs no charge.
 * @param opened The result of auditing the full transcript, which verifies this router's signature on its contribution.
 */
export function chargeForgottenRound(
  state: RouterState,
  identity: Identity,
  opened: OpenedRound,
  nowMs: number,
): RouterEvent[] {
  const { key, config, announcement, epoch } = opened.round;
  const included = opened.set.groups.flatMap(({ members }) => members).find((m) => m.header.router === identity.id);
  if (!included || !hasOwnKey(opened, identity)) return [];
  const participation = state.participations.get(key);
  if (participation ? sameBytes(participation.headerHash, included.hash) : mayHaveBeenDropped(state, config)) return [];
  if (isAlreadyCharged(state, config)) return [];
  const endMs = chargeEndMs(epoch.body);
  return [{ type: 'forgotten-round-charged', announcement, units: opened.cost.units, endMs, atMs: nowMs }];
}

/** Another node may have used the same name with another key, before or after this router. */
function hasOwnKey({ view }: OpenedRound, identity: Identity): boolean {
  const certified = view.certificates.get(identity.id)?.public_key;
  return certified !== undefined && sameBytes(certified, identityPublicKey(ownKey(view, identity)));
}

/** Returns whether the router may have charged the round normally, and has since dropped its participation. */
function mayHaveBeenDropped({ participations, highestRound }: RouterState, { cluster, round }: RoundConfig): boolean {
  const retained = [...participations.values()].filter(({ outcome }) => outcome).slice(-MAX_SETTLED_ROUNDS);
  if (retained.length < MAX_SETTLED_ROUNDS) return false;
  const oldest = retained.find((participation) => participation.cluster === cluster);
  return round <= (oldest?.round ?? highestRound.get(cluster) ?? 0);
}

function isAlreadyCharged({ forgotten = [], restoredAtMs, view }: RouterState, config: RoundConfig): boolean {
  // A restore, a lost ledger and a replacement all assume the cost of the rounds that the router then skips.
  if (restoredAtMs !== undefined && config.round_time_ms <= restoredAtMs + view.policy.clock_tolerance_ms) return true;
  if (forgotten.length >= MAX_FORGOTTEN_ROUNDS && config.round <= forgotten[0].round) return true;
  return forgotten.some(({ cluster, round }) => cluster === config.cluster && round === config.round);
}

/** Dates the charge at the latest time at which the round can have been opened, so an old round is outside the window. */
export const getForgottenChargeDate = ({ announcement, endMs, atMs }: ForgottenRoundCharged): number =>
  Math.max(roundConfigMessage.decode(announcement.body).round_time_ms, Math.min(atMs, endMs));

export function applyForgottenRound(state: RouterState, event: ForgottenRoundCharged): void {
  const config = roundConfigMessage.decode(event.announcement.body);
  const { cluster, round, round_time_ms: roundTimeMs } = config;
  state.forgotten = [...(state.forgotten ?? []), { cluster, round, foundAtMs: event.atMs }]
    .sort((a, b) => a.round - b.round)
    .slice(-MAX_FORGOTTEN_ROUNDS);
  // The store may still contain requests that the round published, so no later period may cover them.
  state.consumedUntilMs = Math.max(state.consumedUntilMs ?? 0, roundTimeMs);
  if (withNoise(config)) state.ledger = addPastRound(state.ledger, event.units, getForgottenChargeDate(event));
  else if (roundTimeMs > (state.exact?.atMs ?? 0)) state.exact = { round, atMs: roundTimeMs };
  const sampled = addSampledRound(state.sampled, config, event.endMs);
  if (sampled) state.sampled = sampled;
}
