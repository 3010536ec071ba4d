/** The conditions of the fleet's membership, committee and documents. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { RAISE_VERSIONS } from '@secagg/host/contact-conditions';
import { formatDate, formatList, formatMissing, formatNames } from './format';
import { DIAGNOSE_NODE } from './router-conditions';

interface FirstSteps {
  /** The number of admitted routers. */
  readonly routers: number;
  readonly needed: number;
  /** The nodes that the policy names, but the roster lacks. */
  readonly absent: readonly string[];
}

/** The problems that every fleet has until its nodes are admitted. */
const CONSEQUENCES = [
  'members_unknown',
  'too_few_candidates',
  'no_epoch',
  'roster_too_small',
  'schedule',
  'no_periods',
];

const FIRST_STEPS: readonly Remedy[] = [
  {
    actor: 'node_owner',
    text: 'join with the invitation while the maintainer runs',
    command: ['join', 'URL', '@FILE', '--start'],
  },
  {
    actor: 'authority',
    text: 'invite each node that has no invitation',
    command: ['routers', 'invite', 'NAME', '--preapprove'],
  },
];

const describeNeed = ({ needed, absent }: FirstSteps): string =>
  `a round needs ${needed}${absent.length > 0 ? `; the nodes that have yet to join include ${formatNames(absent)}` : ''}`;

export const noRouters = defineCondition({
  reason: 'no_routers',
  title: 'No router has joined yet',
  summary: 'No router has joined yet.',
  severity: 'broken',
  detail: (facts: FirstSteps) => `no router has been admitted yet, and ${describeNeed(facts)}`,
  remedies: () => FIRST_STEPS,
  supersedes: CONSEQUENCES,
});

export const fleetForming = defineCondition({
  reason: 'fleet_forming',
  title: 'The fleet is waiting for members',
  summary: 'A new fleet is waiting for more of its nodes to join.',
  severity: 'broken',
  detail: (facts: FirstSteps) =>
    `${facts.routers} ${facts.routers === 1 ? 'router has' : 'routers have'} joined, and ${describeNeed(facts)}`,
  remedies: () => FIRST_STEPS,
  supersedes: CONSEQUENCES,
});

export const approval = defineCondition({
  reason: 'approval',
  title: 'An approval is pending',
  summary: 'A party is waiting for approval.',
  severity: 'due',
  detail: ({ names }: { names: readonly string[] }) =>
    `${names.length === 1 ? '1 party is' : `${names.length} parties are`} waiting for approval: ${formatNames(names)}`,
  remedies: () => [
    {
      actor: 'authority',
      text:
        'if the party is preapproved, wait up to one period for the maintainer, because approving it now can discard ' +
        "the current period; otherwise, confirm the party's key with its owner, then approve it",
      command: ['routers', 'list'],
    },
  ],
});

/** The authority chooses the names, because a malicious coordinator would suggest the nodes that it controls. */
const REPLACE_CANDIDATES: Remedy = {
  actor: 'authority',
  text: 'if a node will not return, name other candidates and publish the policy',
  command: ['fleet', 'policy', '--candidates', 'NAMES'],
};

export const noEpoch = defineCondition({
  reason: 'no_epoch',
  title: 'There is no committee',
  summary: 'Too few candidates are running to form a committee.',
  severity: 'broken',
  detail: ({ missing }: { missing: readonly string[]; needed: number }) =>
    `there is no committee, so no round can start${formatMissing(missing)}`,
  remedies: ({ needed }) => [
    {
      actor: 'node_owner',
      text:
        'start each committee candidate that has a valid certificate, with a store key; ' +
        `an epoch begins once ${needed} of them have taken a seat`,
    },
    DIAGNOSE_NODE,
    REPLACE_CANDIDATES,
  ],
});

interface RejectedSeats {
  readonly count: number;
  /** Empty if the caller may not see the names. */
  readonly names: readonly string[];
  readonly hasCommittee: boolean;
  /** Whether no committee has formed since the coordinator was restored, or lost its database. */
  readonly isRecovering: boolean;
}

export const seatsRejected = defineCondition({
  reason: 'seats_rejected',
  title: 'Candidates reject their seats',
  summary: 'Committee candidates are running, but reject their seats. The status of each node has the cause.',
  severity: ({ hasCommittee }: RejectedSeats) => (hasCommittee ? 'due' : 'broken'),
  detail: ({ count, names, hasCommittee }) =>
    (count === 1
      ? '1 committee candidate is running but rejects its seat'
      : `${count} committee candidates are running but reject their seats`) +
    formatList(names) +
    (hasCommittee ? '' : '; there is no committee, so no round can start'),
  remedies: ({ isRecovering }) => {
    const text =
      "apply the remedy in each candidate's own status, which names the cause; the coordinator offers the seats " +
      'again automatically';
    if (!isRecovering) return [{ actor: 'node_owner', text }];
    return [
      {
        actor: 'authority',
        text: 'publish the current policy and roster, because the recovered coordinator may have earlier ones',
        command: ['fleet', 'publish'],
      },
      RAISE_VERSIONS,
      { actor: 'node_owner', text: `if that does not help, ${text}` },
    ];
  },
});

interface FailingMembers {
  readonly count: number;
  /** Empty if the caller may not see the names. */
  readonly names: readonly string[];
  readonly members: number;
  /** Whether the other members can still decide a round. */
  readonly canDecide: boolean;
  /** The number of failing members that still have a valid certificate. */
  readonly certified: number;
}

const CERTIFY_CANDIDATES: Remedy = {
  actor: 'authority',
  text: 'if a candidate without a valid certificate should be a member, invite it or renew its certificate',
};

function adviseOnSilentMembers({ count, certified, canDecide }: FailingMembers): Remedy[] {
  const start = (text: string): Remedy[] => (certified > 0 ? [{ actor: 'node_owner', text }, DIAGNOSE_NODE] : []);
  if (certified < count)
    return [...start('start each stopped member that has a valid certificate'), CERTIFY_CANDIDATES, REPLACE_CANDIDATES];
  return canDecide
    ? start('start each stopped member, because rounds can now tolerate fewer failures')
    : [...start('start each stopped member, because too few remain to decide a round'), REPLACE_CANDIDATES];
}

export const membersSilent = defineCondition({
  reason: 'members_silent',
  title: 'Committee members are not responding',
  summary: 'Committee members have stopped polling.',
  severity: ({ canDecide }: FailingMembers) => (canDecide ? 'due' : 'broken'),
  detail: ({ count, members, names }) =>
    `${count} of ${members} committee members are not responding${formatList(names)}`,
  remedies: adviseOnSilentMembers,
});

export const membersIdle = defineCondition({
  reason: 'members_idle',
  title: 'Committee members are not reporting',
  summary: 'Committee members poll, but do not report on rounds.',
  severity: ({ canDecide }: FailingMembers) => (canDecide ? 'due' : 'broken'),
  detail: ({ count, members, names }) =>
    `${count} of ${members} committee members are online but not reporting on rounds${formatList(names)}`,
  remedies: () => [
    {
      actor: 'operator',
      text: 'start a new epoch if they have lost their seat data; if they reject the round, their logs give the reason',
      command: ['epoch', 'start'],
    },
  ],
});

interface EmptySeat {
  readonly seats: number;
  /** The candidates without a seat. */
  readonly missing: readonly string[];
  /** The missing candidates that have a valid certificate, and therefore only need to run. */
  readonly certified: readonly string[];
  readonly isAtQuorum: boolean;
}

export const seatEmpty = defineCondition({
  reason: 'seat_empty',
  title: 'The committee has an empty seat',
  summary: 'The committee has [an empty seat](rounds.md).',
  severity: 'due',
  detail: ({ seats, missing, certified, isAtQuorum }: EmptySeat) =>
    `1 of ${seats} committee seats is empty${formatMissing(missing)}` +
    (certified.length === 0 ? '; a candidate that is revoked, expired or not yet admitted cannot take it' : '') +
    (isAtQuorum ? '; rounds stop if another member fails' : ''),
  remedies: ({ certified }) => [
    certified.length > 0
      ? { actor: 'node_owner', text: `start ${certified.join(' or ')}, which then takes the seat automatically` }
      : CERTIFY_CANDIDATES,
    REPLACE_CANDIDATES,
  ],
});

interface OutgrownCommittee {
  readonly routers: number;
  readonly threshold: number;
  readonly larger: { readonly size: number; readonly threshold: number };
  /** The most that the noise of a round grows with the larger committee. */
  readonly noisePercent: number;
}

export const smallCommittee = defineCondition({
  reason: 'small_committee',
  title: 'The committee is small',
  summary: 'Ten or more routers of several owners have [a small committee](fleet.md#defaults-for-named-nodes).',
  severity: 'note',
  detail: ({ routers, threshold }: OutgrownCommittee) =>
    `${threshold === 1 ? 'one committee member' : `${threshold} colluding committee members`} can decrypt the totals of ` +
    `each of the ${routers} routers`,
  remedies: ({ larger: { size, threshold }, noisePercent }) => [
    {
      actor: 'authority',
      text:
        `to require ${threshold} members, name ${size} candidates of different owners; all but one of them must keep ` +
        `running, results have up to ${noisePercent}% more noise, and a minimum per pair should rise to ` +
        `${threshold + 1} routers`,
      command: ['fleet', 'policy', '--committee', `${size}`, '--threshold', `${threshold}`, '--candidates', 'NAMES'],
    },
    { actor: 'authority', text: 'then publish the policy', command: ['fleet', 'publish'] },
  ],
});

const START_MAINTAINER: Remedy = {
  actor: 'authority',
  text:
    "start the maintainer on the machine with the authority's key; if it is running, check its log, " +
    'and that it has been upgraded with the fleet',
  command: ['fleet', 'maintain'],
};

export const renewalsMissing = defineCondition({
  reason: 'renewals_missing',
  title: 'A renewal was missed',
  summary: '[The maintainer](fleet.md#the-maintainer) has missed a renewal of the freshness statement.',
  severity: 'note',
  detail: ({ issuedAtMs, stopsAtMs }: { issuedAtMs: number; stopsAtMs: number }) =>
    `no maintainer has renewed the freshness statement since ${new Date(issuedAtMs).toISOString()}; ` +
    `without a new statement, all rounds stop at ${new Date(stopsAtMs).toISOString()}`,
  remedies: () => [START_MAINTAINER],
});

export const freshnessEnds = defineCondition({
  reason: 'freshness_ends',
  title: 'The freshness statement expires soon',
  summary: 'Less than three sevenths of the lifetime of the freshness statement remain. Its expiry stops all rounds.',
  severity: 'due',
  detail: ({ stopsAtMs }: { stopsAtMs: number }) =>
    `the freshness statement has not been renewed, so all rounds stop at ${new Date(stopsAtMs).toISOString()}`,
  remedies: () => [START_MAINTAINER],
});

export const freshnessKeyEnds = defineCondition({
  reason: 'freshness_key_ends',
  title: 'The online key expires soon',
  summary: '[The online key](fleet.md#keeping-documents-fresh) that signs the freshness statements expires soon.',
  severity: 'due',
  detail: ({ endsMs }: { endsMs: number }) =>
    `the online key can sign freshness statements only until ${formatDate(endsMs)}, and rounds stop without them`,
  remedies: () => [
    {
      actor: 'authority',
      text: "delegate to a new key, and copy the listed files to the online key's machine",
      command: ['fleet', 'freshness', 'lend'],
    },
  ],
});

export const endsSoon = defineCondition({
  reason: 'ends_soon',
  title: 'A fleet document expires soon',
  summary: 'The policy or the roster expires soon.',
  severity: 'due',
  detail: ({ document, endsMs }: { document: string; endsMs: number }) =>
    `the ${document} expires on ${formatDate(endsMs)}`,
  remedies: () => [{ actor: 'authority', text: 'sign and publish the next version', command: ['fleet', 'renew'] }],
});

export const certificateEnds = defineCondition({
  reason: 'certificate_ends',
  title: 'A certificate needs renewal',
  summary: 'Certificates have expired, or expire soon.',
  severity: 'due',
  detail: ({ ending }: { ending: readonly { id: string; not_after_ms: number }[] }) =>
    'certificates have expired or will expire soon: ' +
    formatNames(ending.map(({ id, not_after_ms: endsMs }) => `${id} on ${formatDate(endsMs)}`)),
  remedies: () => [
    {
      actor: 'authority',
      text: 'renew all certificates that are due, or revoke those of parties that have left',
      command: ['fleet', 'renew'],
    },
  ],
});
