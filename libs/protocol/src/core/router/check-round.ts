/**
 * A router's checks on an announced round, which run before it charges any budget or selects any data
 * (docs/design/protocol.md, "Announcement").
 */
import { type LedgerEvent } from '@secagg/dp-noise';
import { decideCharge } from '@secagg/dp-noise/internal/ledger/decide';
import {
  type Bytes,
  type ClusterHash,
  type OpenRound,
  type ProblemCode,
  type RoundConfig,
  SecaggError,
  type Signed,
  type Transcript,
} from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { quarantineMessage, type QuarantineNotice, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { evidenceOfTwo } from '../../accountability/evidence/verify-evidence';
import {
  checkEpochSeen,
  checkNewest,
  checkReach,
  type ObservedRound,
} from '../../accountability/proofs/observed-outcome';
import { auditTranscript } from '../../auditor/audit-round';
import { ensure, openUnder, reject, under } from '../checks/check';
import { canReach, verifyEpoch } from '../epoch/verified-epoch';
import { certificateOf, checkClusterMember } from '../fleet/fleet-view';
import { checkFresh } from '../fleet/freshness';
import { type AuditedRound } from '../result/audited-round';
import { chargeKey, checkLimits, effectiveBudget, formatAvailableAt } from '../round/budget';
import { chargeEndMs, withNoise, worstCaseUnits } from '../round/privacy';
import {
  checkRoundTime,
  openAnnouncement,
  roundKey,
  type VerifiedRound,
  verifyAnnouncement,
} from '../round/verified-round';
import { isSignedBy, sameBytes } from '../wire/documents';
import { type Participation, type RouterContext, type RouterEvent, type RouterState } from './state';
import { getCoordinator, isToRouter } from '../round/statements';
import { type Step } from '../role';
import { checkElapsedPeriod } from './elapsed-period';
import { checkMark, findMark } from './mark';
import { checkRoundBounds } from './round-bounds';
import { answeredRound } from './settle';

/**
 * Checks an announced round against the policy and against this router's limits, clock and earlier contributions. Does
 * not modify the state.
 * @throws SecaggError `stale_round` if the round number is not above the highest it contributed to, `wrong_epoch` if
 * the epoch is below the highest seen, `stale_documents`, `policy`, `quarantined` or `budget_exhausted`.
 */
export function checkRound(state: RouterState, context: RouterContext, open: OpenRound, nowMs: number): VerifiedRound {
  const config = roundConfigMessage.decode(open.announcement.body);
  checkUnanswered(state, config);
  checkFresh(state, nowMs);
  const { round_time_ms } = config;
  const epoch = verifyEpoch(state.view, open.epoch_certificate, round_time_ms);
  const round = verifyAnnouncement(state.view, epoch, open.announcement);
  // Unlike a member, a router applies its latest documents immediately, even to rounds announced just before they
  // arrived.
  const isNewest = round.view === state.view;
  ensure(
    'fleet.newest',
    isNewest,
    'policy',
    'the round was announced under a policy or roster older than the latest known',
    round.at,
  );
  checkSinceRestored(state, round);
  checkRoundTime(state.view, round, nowMs);
  if (config.start_ms !== undefined)
    checkMark(config, findMark(state), 'an earlier round or a restore has consumed part of its data');
  if (!context.enforcesOwnPeriod) checkElapsedPeriod(state, round, nowMs);
  const { id } = context.identity;
  under('header.certificate', () => certificateOf(state.view, id, 'router', round_time_ms));
  under('header.cluster', () => checkClusterMember(round.policy, id));
  // A sampled round has too little noise for a router that contributes all of its requests.
  const isSampled = config.privacy.sampling_ppm !== undefined;
  const unsupported = `round ${config.round} is sampled, and routers do not contribute to sampled rounds`;
  ensure('limits.sampling', !isSampled, 'policy', unsupported, round.at);
  checkRoundBounds(round);
  const { limits } = context;
  const { unit } = round.config.privacy;
  const problem = `round ${config.round}: expected privacy unit ${limits.privacyUnit}, got ${unit}`;
  ensure('limits.privacy_unit', unit === limits.privacyUnit, 'policy', problem, round.at);
  checkLimits(round, limits);
  checkNoQuarantine(state, config);
  decideRoundCharge(state, context, round, nowMs);
  return round;
}

/**
 * Checks that the round and epoch numbers are acceptable for a new contribution.
 * @throws SecaggError `stale_round` if the round is not above the highest contributed to, `wrong_epoch` if the epoch is
 * below the highest seen, or `policy` if either is too far ahead.
 */
export function checkUnanswered(
  state: RouterState,
  { cluster, round, epoch }: Pick<RoundConfig, 'cluster' | 'round' | 'epoch'>,
): void {
  const at = { round };
  const highest = state.highestRound.get(cluster) ?? 0;
  const demand = (holds: boolean, code: ProblemCode, how: string): void =>
    ensure('round.once', holds, code, `round ${round} is ${how} the highest round contributed to (${highest})`, at);
  demand(round > highest, 'stale_round', 'not above');
  demand(canReach(state, round, highest), 'policy', 'too far above');
  checkEpochSeen(state, epoch, at);
}

/**
 * Rejects rounds that were announced before this router was restored from a backup, allowing for clock skew, because
 * the router may already have contributed to them. A coordinator gains nothing by announcing such a number again: the
 * committee decides only one configuration per round, and the ledger is charged for both.
 */
function checkSinceRestored({ restoredAtMs, view }: RouterState, { config, at }: VerifiedRound): void {
  const since = restoredAtMs === undefined || config.round_time_ms > restoredAtMs + view.policy.clock_tolerance_ms;
  const problem =
    `round ${config.round} was announced before this router was restored from a backup, ` +
    'so the router may already have contributed to it';
  ensure('round.since_restored', since, 'stale_round', problem, at);
}

/**
 * Returns the ledger event that charges a round's worst-case cost, or undefined for a round without noise.
 * @throws SecaggError `budget_exhausted` or `stale_round`.
 */
export function decideRoundCharge(
  state: RouterState,
  context: RouterContext,
  round: VerifiedRound,
  nowMs: number,
  carriedUnits = 0,
): LedgerEvent | undefined {
  if (!withNoise(round.config)) return undefined;
  const request = {
    units: worstCaseUnits(round.config),
    carriedUnits,
    endMs: chargeEndMs(round.epoch.body),
    ...chargeKey(round),
  };
  const decision = decideCharge(state.ledger, effectiveBudget(context.limits, round.policy), request, nowMs);
  if (decision.outcome === 'charged') return decision.event;
  const { round: number } = round.config;
  if (decision.outcome === 'already_charged' || decision.code !== 'budget_exhausted') {
    const code = decision.outcome === 'already_charged' ? 'stale_round' : decision.code;
    return reject('ledger.once', code, `round ${number} is not above the highest round already charged`, round.at);
  }
  const { availableAtMs, remainingUnits } = decision;
  const about = { ...round.at, check: 'limits.budget', availableAtMs, remainingUnits };
  const problem = `round ${number} exceeds the remaining privacy budget${formatAvailableAt(availableAtMs)}`;
  throw new SecaggError('budget_exhausted', problem, about);
}

/**
 * Returns whether a coordinator on the latest roster signed the announcement, and its round number is not too far above
 * the highest that this router contributed to in the cluster.
 */
export function isAnnounced(state: RouterState, announcement: Signed): boolean {
  const { view, highestRound } = state;
  const { cluster, round } = roundConfigMessage.decode(announcement.body);
  if (!canReach(state, round, highestRound.get(cluster) ?? 0)) return false;
  return unlessRefused(() => openAnnouncement(view, announcement)) !== undefined;
}

/**
 * Returns evidence if the coordinator signed a second, different announcement for a round that this router contributed
 * to. Otherwise returns undefined.
 */
export function evidenceOfSecondAnnouncement(
  { view, participations }: RouterState,
  { announcement }: OpenRound,
): Bytes | undefined {
  const { cluster, round, coordinator, round_time_ms } = roundConfigMessage.decode(announcement.body);
  const answered = participations.get(roundKey(cluster, round))?.announcement;
  if (!answered || sameBytes(answered.body, announcement.body)) return undefined;
  const { public_key } = certificateOf(view, coordinator, 'coordinator', round_time_ms);
  if (![answered, announcement].every((signed) => isSignedBy(roundConfigMessage, view.fleet, signed, public_key)))
    return undefined;
  return evidenceOfTwo(view, { kind: 'two-announcements', party: coordinator, statements: [answered, announcement] });
}

/**
 * Verifies the full transcript of a round that this router did not take part in, under its latest policy and roster.
 *
 * @param audit The result of auditing this transcript, if it was already computed.
 * @throws SecaggError `wrong_config` if the transcript is for another round; `policy` if the round uses other
 * documents, has a round or epoch number too far ahead, or is dated in the future; `wrong_epoch` if its epoch is below
 * the highest seen; or any error from {@link auditTranscript}.
 */
export function observeRound(
  state: RouterState,
  transcript: Transcript,
  wanted: ObservedRound,
  highestHeld: number,
  nowMs: number,
  audit?: AuditedRound,
): AuditedRound {
  const config = roundConfigMessage.decode(transcript.announcement.body);
  checkReach({ state, highestHeld, nowMs }, config, wanted);
  const { authorityKey, documents } = state.view;
  const isNewest =
    sameBytes(transcript.policy.body, documents.policy.body) &&
    sameBytes(transcript.roster.body, documents.roster.body);
  checkNewest(isNewest, config);
  return audit ?? auditTranscript(authorityKey, transcript);
}

// Quarantine (docs/design/protocol.md, "Checks by a router"). A quarantined router skips rounds before it
// charges any budget or selects any data. Only the rejection that first reports the quarantine has a cost: as with any
// rejection, the charge stays open until the round's outcome is known.
//
// The coordinator that signs the notice is not trusted, so the policy limits its effect. A router ignores the notice if
// the cluster's policy has no quarantine, and never skips more rounds than the policy allows, counting from the
// rejected round.

/** The maximum length of a base64-encoded quarantine notice. */
const MAX_NOTICE_LENGTH = 2048;

/**
 * Returns the last round that this router must skip, based on the coordinator's notice and the latest policy. Returns
 * undefined if the router is not in quarantine.
 */
export function quarantinedUntil(state: RouterState, cluster: ClusterHash | string): number | undefined {
  const reported = state.quarantines.get(cluster);
  const rounds = state.view.policy.clusters.find((entry) => entry.cluster === cluster)?.quarantine_rounds;
  if (!reported || rounds === undefined) return undefined;
  // The rejected round is already part of the quarantine, so at most `rounds - 1` further rounds remain.
  return Math.min(reported.untilRound, reported.round + rounds - 1);
}

/** Throws `quarantined`, with the last round to skip, if the router is in quarantine. */
function checkNoQuarantine(state: RouterState, { cluster, round }: Pick<RoundConfig, 'cluster' | 'round'>): void {
  const untilRound = quarantinedUntil(state, cluster);
  const isFree = untilRound === undefined || round > untilRound;
  const problem = `round ${round}: the coordinator has quarantined this router until round ${untilRound}`;
  ensure('standing.quarantine', isFree, 'quarantined', problem, { round, untilRound });
}

/**
 * Records the signed notice from a `quarantined` rejection, and ignores a notice that is missing or invalid. This does
 * not settle the round: the coordinator may have retained the rejected contribution, so the charge stays open until the
 * outcome is known.
 * @param notice The unvalidated value from the response, which should be a signed notice in base64.
 */
export function receiveQuarantine(
  state: RouterState,
  context: RouterContext,
  key: string,
  notice: unknown,
): Step<RouterEvent, undefined> {
  const noChange = { events: [], reply: undefined };
  const participation = state.participations.get(key);
  if (!participation || typeof notice !== 'string' || notice.length > MAX_NOTICE_LENGTH) return noChange;
  const bytes = new Uint8Array(Buffer.from(notice, 'base64'));
  const opened = unlessRefused(() => openNotice(state, context, participation, signedMessage.decode(bytes)));
  if (!opened || opened.until_round < opened.round) return noChange;
  const { cluster, round, until_round: untilRound } = opened;
  return { events: [{ type: 'quarantine-told', cluster, round, untilRound }], reply: undefined };
}

function openNotice(
  { view }: RouterState,
  { identity }: RouterContext,
  participation: Participation,
  signed: Signed,
): QuarantineNotice {
  const round = answeredRound(view, participation);
  const notice = openUnder('standing.notice', quarantineMessage, round.config.fleet, signed, getCoordinator(round));
  if (!isToRouter(notice, round) || notice.router !== identity.id)
    throw new SecaggError('wrong_config', 'the quarantine notice is for a different round or router', round.at);
  return notice;
}
