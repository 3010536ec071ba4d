/** Detects the conditions of the fleet's committee and documents. */
import { type Condition } from '@secagg/conditions/condition';
import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { minCommitteeSize } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { isRenewalDue } from '@secagg/protocol/internal/core/fleet/enrolment';
import { certificateOf, type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type FreshnessStatus } from '@secagg/protocol/internal/core/fleet/freshness';
import { type Certificate, type FreshnessKey } from '@secagg/schema';
import { unlessRefused } from '@secagg/schema/internal/problems';
import {
  approval,
  certificateEnds,
  endsSoon,
  freshnessEnds,
  freshnessKeyEnds,
  membersIdle,
  membersSilent,
  noEpoch,
  renewalsMissing,
  seatEmpty,
  seatsRejected,
} from '../conditions/fleet-conditions';

/** The fractions of a statement's lifetime after which its age is reported. The maintainer renews it after a seventh. */
const STATEMENT_AGE = { note: 2 / 7, due: 4 / 7 };

export interface FleetFacts {
  readonly view: FleetView;
  readonly epoch: Overview['epoch'];
  readonly committee: Overview['committee'];
  /** The parties that are waiting for approval. */
  readonly approvals: readonly string[];
  /** The committee candidates that are not polling for work. */
  readonly absentCandidates?: readonly string[];
  /** The committee candidates that are polling for work, but reject their seats. */
  readonly rejectingCandidates?: readonly string[];
  /** Whether no committee has formed since the latest recovery. */
  readonly isRecovering?: boolean;
  readonly freshness: FreshnessStatus;
  /** The delegated key that has signed the latest freshness statement. */
  readonly onlineKey?: FreshnessKey;
  readonly nowMs: number;
}

/** @param withNames Whether the caller may see which members are missing. */
export function checkFleet(facts: FleetFacts, withNames: boolean): Condition[] {
  const { view, approvals, nowMs } = facts;
  return [
    ...checkRejectedSeats(facts, withNames),
    ...checkCommittee(facts, withNames),
    ...checkEmptySeat(facts),
    ...checkFreshness(facts),
    ...checkOnlineKey(facts),
    ...checkRenewals(view, nowMs),
    ...(approvals.length > 0 ? [approval({ names: approvals })] : []),
  ];
}

/** Starting a candidate helps only if it has a valid certificate. */
const selectCertified = (candidates: readonly string[], { view, nowMs }: FleetFacts): string[] =>
  candidates.filter((id) => unlessRefused(() => certificateOf(view, id, 'committee', nowMs)));

function checkRejectedSeats(facts: FleetFacts, withNames: boolean): Condition[] {
  const { epoch, rejectingCandidates: names = [], isRecovering = false } = facts;
  if (names.length === 0) return [];
  return [
    seatsRejected({ count: names.length, names: withNames ? names : [], hasCommittee: epoch !== null, isRecovering }),
  ];
}

function checkCommittee(facts: FleetFacts, withNames: boolean): Condition[] {
  const { view, epoch, absentCandidates: absent = [], rejectingCandidates: rejecting = [] } = facts;
  if (!epoch) {
    const needed = minCommitteeSize(view.policy.committee);
    const missing = selectCertified(absent, facts);
    const running = selectCertified(view.policy.committee.candidates, facts).length - missing.length;
    // Enough candidates are running, so the rejections are the cause.
    if (rejecting.length > 0 && running >= needed) return [];
    return [noEpoch({ missing: withNames ? missing : [], needed })];
  }
  const silent = epoch.members.filter(({ answers }) => answers === false).map(({ party }) => party);
  const idle = epoch.members.filter((member) => member.idle).map(({ party }) => party);
  const members = epoch.members.length;
  const canDecide = members - silent.length - idle.length >= facts.committee.to_decide;
  const describe = (names: readonly string[]) => ({
    count: names.length,
    names: withNames ? names : [],
    members,
    canDecide,
    certified: selectCertified(names, facts).length,
  });
  return [
    ...(silent.length > 0 ? [membersSilent(describe(silent))] : []),
    ...(idle.length > 0 ? [membersIdle(describe(idle))] : []),
  ];
}

/** The missing names are shown to every caller, because they follow from the public policy and epoch certificate. */
function checkEmptySeat(facts: FleetFacts): Condition[] {
  const { view, epoch } = facts;
  const { seats, to_decide: quorum } = facts.committee;
  if (!epoch || epoch.members.length !== seats - 1) return [];
  const seated = new Set(epoch.members.map(({ party }) => party));
  const missing = view.policy.committee.candidates.filter((id) => !seated.has(id));
  const certified = selectCertified(missing, facts);
  const startable = certified.filter((id) => !facts.rejectingCandidates?.includes(id));
  // `seats_rejected` explains the empty seat.
  if (certified.length > 0 && startable.length === 0) return [];
  return [seatEmpty({ seats, missing, certified: startable, isAtQuorum: seated.size === quorum })];
}

/** Warns before the freshness statement stops the rounds. Afterwards, the readiness check reports the problem. */
function checkFreshness({ freshness: { issuedAtMs, freshUntilMs, stopsAtMs }, nowMs }: FleetFacts): Condition[] {
  if (issuedAtMs === undefined || freshUntilMs === undefined || stopsAtMs === undefined) return [];
  if (nowMs > stopsAtMs) return [];
  const age = (nowMs - issuedAtMs) / (freshUntilMs - issuedAtMs);
  if (age > STATEMENT_AGE.due) return [freshnessEnds({ stopsAtMs })];
  return age > STATEMENT_AGE.note ? [renewalsMissing({ issuedAtMs, stopsAtMs })] : [];
}

/** The statements that an online key signs cannot outlast it, and the maintainer does not renew it. */
function checkOnlineKey({ onlineKey: key, nowMs }: FleetFacts): Condition[] {
  if (!key || !isRenewalDue(key.not_before_ms, key.not_after_ms, nowMs)) return [];
  return [freshnessKeyEnds({ endsMs: key.not_after_ms })];
}

/** Returns the unrevoked certificates that have expired or are due for renewal. */
export const listDueCertificates = ({ certificates, revoked }: FleetView, nowMs: number): Certificate[] =>
  [...certificates.values()].filter(
    ({ serial, not_before_ms: fromMs, not_after_ms: endsMs }) =>
      !revoked.has(serial) && isRenewalDue(fromMs, endsMs, nowMs),
  );

/** Lists documents and certificates that are due for renewal. Expired documents are reported by the readiness check. */
function checkRenewals(view: FleetView, nowMs: number): Condition[] {
  const { policy, roster } = view;
  const found: Condition[] = [];
  for (const [document, { issued_at_ms: fromMs, not_after_ms: endsMs }] of Object.entries({ policy, roster }))
    if (endsMs > nowMs && isRenewalDue(fromMs, endsMs, nowMs)) found.push(endsSoon({ document, endsMs }));
  const ending = listDueCertificates(view, nowMs);
  return ending.length > 0 ? [...found, certificateEnds({ ending })] : found;
}
