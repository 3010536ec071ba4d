/** Verifies a round that an observer did not take part in, under the rules that a participating router applies. */
import { type AttestedOutcome, type RoundConfig, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { ensure } from '../../core/checks/check';
import { type CheckName } from '../../core/checks/names';
import { canReach, type ExtendedReach, verifyEpoch } from '../../core/epoch/verified-epoch';
import { type FleetView } from '../../core/fleet/fleet-view';
import { type OpenedSums } from '../../core/result/audited-round';
import { verifyAnnouncement } from '../../core/round/verified-round';
import { verifyAttestedOutcome } from './attested-outcome';

export interface ObservedRound {
  readonly cluster: string;
  readonly round: number;
}

/** An observer's knowledge of the fleet. */
export interface Observer extends Readonly<ExtendedReach> {
  readonly view: FleetView;
  readonly highestEpoch: number;
  /** The highest round number known for each cluster. */
  readonly highestRound: ReadonlyMap<string, number>;
}

/**
 * The observer's state and the current time. `highestHeld` is the round number of the latest result stored for the
 * cluster, or 0 if there is none.
 */
interface ObserverContext {
  readonly state: Observer;
  readonly highestHeld: number;
  readonly nowMs: number;
}

/**
 * Verifies an attested outcome under the latest known policy and roster.
 * @throws SecaggError `wrong_config` if the outcome is for another round; `policy` if the round uses other documents,
 * has a round or epoch number too far ahead, or is dated in the future; `wrong_epoch` if its epoch is below the highest
 * known; or any error from {@link verifyAttestedUnder}.
 */
export function observeAttested(
  state: Observer,
  attested: AttestedOutcome,
  wanted: ObservedRound,
  highestHeld: number,
  nowMs: number,
): OpenedSums {
  const config = roundConfigMessage.decode(requireTerms(attested).announcement.body);
  checkReach({ state, highestHeld, nowMs }, config, wanted);
  const { view } = state;
  checkNewest(config.policy_version === view.policy.version && config.roster_version === view.roster.version, config);
  return verifyAttestedUnder(view, attested);
}

/**
 * Verifies an attested outcome using only the fleet documents.
 * @throws SecaggError `invalid` if the outcome does not include the announcement, or any error from {@link
 * verifyAttestedOutcome}.
 */
export function verifyAttestedUnder(view: FleetView, attested: AttestedOutcome): OpenedSums {
  const { announcement, epoch_certificate } = requireTerms(attested);
  const { round_time_ms } = roundConfigMessage.decode(announcement.body);
  const epoch = verifyEpoch(view, epoch_certificate, round_time_ms);
  return verifyAttestedOutcome(verifyAnnouncement(view, epoch, announcement), attested);
}

function requireTerms({ terms, round }: AttestedOutcome): NonNullable<AttestedOutcome['terms']> {
  if (!terms) throw new SecaggError('invalid', 'the outcome does not include its announcement', { round });
  return terms;
}

export const checkNewest = (isNewest: boolean, { round }: RoundConfig): void =>
  ensure('fleet.newest', isNewest, 'policy', 'the round does not use the latest known policy and roster', { round });

export function checkReach(
  { state, highestHeld, nowMs }: ObserverContext,
  config: RoundConfig,
  { cluster, round }: ObservedRound,
): void {
  const { view } = state;
  if (config.fleet !== view.fleet || config.cluster !== cluster || config.round !== round)
    throw new SecaggError('wrong_config', 'the outcome is for a different round', { round });
  const at = { round };
  const highest = Math.max(highestHeld, state.highestRound.get(cluster) ?? 0);
  const rejectUnless = (check: CheckName, allowed: boolean, what: string) => ensure(check, allowed, 'policy', what, at);
  rejectUnless(
    'round.once',
    canReach(state, round, highest),
    `round ${round} is too far above the highest known round (${highest})`,
  );
  checkEpochSeen(state, config.epoch, at);
  const isPast = config.round_time_ms <= nowMs + view.policy.clock_tolerance_ms;
  rejectUnless('round.times', isPast, 'the round time is in the future');
}

/**
 * Checks an epoch number against the highest one seen.
 * @throws SecaggError `policy` if it is too far above, or `wrong_epoch` if it is below.
 */
export function checkEpochSeen(state: Observer, epoch: number, at: { readonly round: number }): void {
  const highest = state.highestEpoch;
  const isNear = canReach(state, epoch, highest);
  ensure('epoch.newer', isNear, 'policy', `epoch ${epoch} is too far above the highest epoch seen (${highest})`, at);
  ensure(
    'epoch.not_older',
    epoch >= highest,
    'wrong_epoch',
    `epoch ${epoch} is below the highest epoch seen (${highest})`,
    at,
  );
}
