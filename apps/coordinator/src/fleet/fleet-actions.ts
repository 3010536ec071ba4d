/** Lists what an operator must do about the fleet's committee and documents. */
import { type Due, type Overview } from '@secagg/client';
import { type FleetView, type FreshnessStatus, isRenewalDue } from '@secagg/protocol';
import { minCommitteeSize } from '@secagg/protocol/internal';
import { type Found } from '../rounds/next-round';
import { formatNames, toDue } from './due';

/** Warn if less than this fraction of a freshness statement's lifetime remains: three days of the default seven. */
const FRESHNESS_WARNING_FRACTION = 3 / 7;

/** The authority chooses the names, because a malicious coordinator would suggest the nodes that it controls. */
const CANDIDATES_COMMAND = 'secagg fleet policy --candidates <names>';
const REPLACE_CANDIDATES = 'if they will not return, name other candidates and publish the policy';

const date = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

export interface FleetFacts {
  readonly notReady: readonly Pick<Due, 'reason' | 'detail' | 'action'>[];
  readonly view: FleetView;
  readonly epoch: Overview['epoch'];
  readonly committee: Overview['committee'];
  /** The parties that are waiting for approval. */
  readonly approvals: readonly string[];
  /** The committee candidates that are not polling for work. */
  readonly absentCandidates?: readonly string[];
  readonly freshness: FreshnessStatus;
  readonly nowMs: number;
}

/** @param withNames Whether the caller may see which members are missing. */
export function listFleetActions(facts: FleetFacts, withNames: boolean): Due[] {
  const { notReady, view, approvals, nowMs } = facts;
  const found: Found[] = [
    ...notReady.map(({ reason, detail, action }) => ({ reason, detail, action, severity: 'broken' as const })),
    ...committee(facts, withNames),
    ...checkEmptySeat(facts),
    ...checkFreshness(facts),
    ...renewals(view, nowMs),
  ];
  if (approvals.length > 0)
    found.push({
      reason: 'approval',
      detail:
        `${approvals.length === 1 ? '1 party is' : `${approvals.length} parties are`} waiting for approval: ` +
        `${formatNames(approvals)}`,
      action:
        'if the party is preapproved, wait up to one period for the maintainer, because approving it now can discard ' +
        "the current period; otherwise, confirm the party's key with its owner, then approve it",
      command: 'secagg routers list',
    });
  return found.map(toDue);
}

function committee(facts: FleetFacts, withNames: boolean): Found[] {
  const { view, epoch, absentCandidates: absent = [] } = facts;
  const quorum = facts.committee.to_decide;
  if (!epoch)
    return [
      {
        reason: 'no_epoch',
        detail:
          'there is no committee, so no round can start' +
          (withNames && absent.length > 0 ? ` (missing: ${formatNames(absent)})` : ''),
        action:
          'start the nodes that the policy lists as committee candidates, each with a store key; ' +
          `an epoch begins once ${minCommitteeSize(view.policy.committee)} of them have taken a seat; ` +
          REPLACE_CANDIDATES,
        command: CANDIDATES_COMMAND,
        severity: 'broken',
      },
    ];
  const silent = epoch.members.filter(({ answers }) => answers === false).map(({ party }) => party);
  const idle = epoch.members.filter((member) => member.idle).map(({ party }) => party);
  const isEnough = epoch.members.length - silent.length - idle.length >= quorum;
  const severity = isEnough ? 'due' : 'broken';
  const these = (parties: readonly string[]) => (withNames ? `: ${formatNames(parties)}` : '');
  const found: Found[] = [];
  if (silent.length > 0)
    found.push({
      reason: 'members_silent',
      detail: `${silent.length} of ${epoch.members.length} committee members are not responding${these(silent)}`,
      action: isEnough
        ? 'restart them; rounds continue, but fewer additional failures can be tolerated'
        : `restart them, because too few members remain to decide a round; ${REPLACE_CANDIDATES}`,
      ...(!isEnough && { command: CANDIDATES_COMMAND }),
      severity,
    });
  if (idle.length > 0)
    found.push({
      reason: 'members_idle',
      detail:
        `${idle.length} of ${epoch.members.length} committee members are online ` +
        `but not reporting on rounds${these(idle)}`,
      action:
        'start a new epoch if they have lost their seat data; if they reject the round, their logs give the reason',
      command: 'secagg epoch start',
      severity,
    });
  return found;
}

/** The missing names are shown to every caller, because they follow from the public policy and epoch certificate. */
function checkEmptySeat({ view, epoch, committee: { seats, to_decide: quorum } }: FleetFacts): Found[] {
  if (!epoch || epoch.members.length !== seats - 1) return [];
  const seated = new Set(epoch.members.map(({ party }) => party));
  const missing = view.policy.committee.candidates.filter((id) => !seated.has(id));
  return [
    {
      reason: 'seat_empty',
      detail:
        `1 of ${seats} committee seats is empty (missing: ${formatNames(missing)})` +
        (seated.size === quorum ? '; rounds stop if another member fails' : ''),
      action:
        'start the missing node, which takes its seat automatically; ' +
        'if it will not return, name another candidate and publish the policy',
      command: CANDIDATES_COMMAND,
    },
  ];
}

/** Warns before the freshness statement stops the rounds. Afterwards, the readiness check reports the problem. */
function checkFreshness({ freshness: { issuedAtMs, freshUntilMs, stopsAtMs }, nowMs }: FleetFacts): Found[] {
  if (issuedAtMs === undefined || freshUntilMs === undefined || stopsAtMs === undefined) return [];
  if (nowMs > stopsAtMs || freshUntilMs - nowMs >= (freshUntilMs - issuedAtMs) * FRESHNESS_WARNING_FRACTION) return [];
  return [
    {
      reason: 'freshness_ends',
      detail: `the freshness statement has not been renewed, so all rounds stop at ${new Date(stopsAtMs).toISOString()}`,
      action: "start the maintainer on the machine with the authority's key, or check its log if it is running",
      command: 'secagg fleet maintain',
    },
  ];
}

/** Lists documents and certificates that are due for renewal. Expired documents are reported by the readiness check. */
function renewals({ policy, roster, certificates, revoked }: FleetView, nowMs: number): Found[] {
  const isDue = (fromMs: number, endsMs: number): boolean => endsMs > nowMs && isRenewalDue(fromMs, endsMs, nowMs);
  const found: Found[] = [];
  for (const [what, { issued_at_ms: fromMs, not_after_ms: endsMs }] of Object.entries({ policy, roster }))
    if (isDue(fromMs, endsMs))
      found.push({
        reason: 'ends_soon',
        detail: `the ${what} expires on ${date(endsMs)}`,
        action: 'sign and publish the next version',
        command: `secagg fleet ${what} --help`,
      });
  const ending = [...certificates.values()].filter(
    ({ serial, not_before_ms: fromMs, not_after_ms: endsMs }) =>
      !revoked.has(serial) && isRenewalDue(fromMs, endsMs, nowMs),
  );
  if (ending.length > 0)
    found.push({
      reason: 'certificate_ends',
      detail:
        'certificates have expired or will expire soon: ' +
        `${formatNames(ending.map(({ id, not_after_ms: endsMs }) => `${id} on ${date(endsMs)}`))}`,
      action: 'renew all certificates that are due, or revoke those of parties that have left',
      command: 'secagg fleet renew',
    });
  return found;
}
