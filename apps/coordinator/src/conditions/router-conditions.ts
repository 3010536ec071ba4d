/** The conditions of a cluster's routers. A list of names is empty if the caller may not see the names. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { type Decline } from '@secagg/conditions/declines';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { getRetentionHours } from '@secagg/schema/internal/layout/round-defaults';
import { formatList, formatMissing, formatNames } from './format';

export const CHECK_NODE_STATUS: Remedy = {
  actor: 'node_owner',
  text: 'find the cause in the status of a node that is running, but not taking part',
  command: ['status'],
};

/** A restart cannot help a node whose network blocks the coordinator, and only its own machine can see the cause. */
export const DIAGNOSE_NODE: Remedy = {
  actor: 'node_owner',
  text: 'if a missing node is already running, diagnose the connection on its machine',
  command: ['doctor'],
};

export const rosterTooSmall = defineCondition({
  reason: 'roster_too_small',
  title: 'The cluster has too few routers',
  summary: 'The cluster has fewer routers than a round needs.',
  severity: 'broken',
  detail: ({ needed, admitted }: { needed: number; admitted: number }) =>
    `a round needs ${needed} routers, but the cluster has only ${admitted}, so no round can produce a result`,
  remedies: ({ needed, admitted }) => [
    {
      actor: 'authority',
      text: `let ${needed - admitted} more join while the maintainer runs; each node needs an invitation`,
      command: ['routers', 'invite', 'NAME', '--preapprove'],
    },
  ],
});

interface Shortage {
  readonly needed: number;
  readonly admitted: number;
  readonly connected: number;
  readonly missing: readonly string[];
}

const describeShortage = ({ needed, connected, admitted, missing }: Shortage): string =>
  `a round needs ${needed} routers, but ${connected} of ${admitted} are connected${formatMissing(missing)}`;

/** `late`: the router lacks the start of the round's period. */
export type ShortageCause = 'missing' | Decline | 'late';

interface Routers {
  readonly count: number;
  readonly names: readonly string[];
}

interface MixedShortage extends Shortage {
  /** The number of routers that can contribute. */
  readonly available: number;
  readonly causes: readonly (Routers & { readonly cause: ShortageCause })[];
}

const FIX_BUDGETS: readonly Remedy[] = [
  {
    actor: 'node_owner',
    text: 'read in the status of each exhausted node how to restore its budget',
    command: ['status'],
  },
  { actor: 'operator', text: 'or plan fewer or cheaper rounds' },
];

/** A shortage lists its causes in this order. `consent_missing` and `routers_decline` have their own remedies. */
const SHORTAGE_CAUSES: Readonly<Record<ShortageCause, { one: string; several: string; remedies: readonly Remedy[] }>> =
  {
    missing: {
      one: 'is not connected',
      several: 'are not connected',
      remedies: [
        { actor: 'node_owner', text: 'start each missing node' },
        DIAGNOSE_NODE,
        { actor: 'authority', text: 'revoke and replace those that will not return' },
      ],
    },
    consent: {
      one: 'has not consented',
      several: 'have not consented',
      remedies: [{ actor: 'node_owner', text: 'decide whether to accept the policy' }],
    },
    budget: { one: 'has no privacy budget for it', several: 'have no privacy budget for it', remedies: FIX_BUDGETS },
    limits: {
      one: "rejected the last round because of its owner's limits",
      several: "rejected the last round because of their owners' limits",
      remedies: [{ actor: 'operator', text: 'if the plan already fits those limits, wait for the next round' }],
    },
    late: { one: 'joined too late for its period', several: 'joined too late for its period', remedies: [] },
  };

const listCauses = ({ causes }: MixedShortage) =>
  Object.entries(SHORTAGE_CAUSES).flatMap(([name, wording]) =>
    causes.filter(({ cause }) => cause === name).map((routers) => ({ ...routers, ...wording })),
  );

function describeMixedShortage(facts: MixedShortage): string {
  if (facts.causes.every(({ cause }) => cause === 'missing')) return describeShortage(facts);
  const clauses = listCauses(facts).map(
    ({ count, names, one, several }) =>
      `${count} ${count === 1 ? one : several}${names.length > 0 ? ` (${formatNames(names)})` : ''}`,
  );
  return `a round needs ${facts.needed} routers, but ${facts.available} of ${facts.admitted} can contribute: ${clauses.join(', ')}`;
}

/** Each cause may need its own fix, so the recommended action has a step for each. */
function adviseOnShortage(facts: MixedShortage): Remedy[] {
  const lists = listCauses(facts).map(({ remedies }) => remedies);
  const fixes = lists.flatMap((remedies) => remedies.slice(0, 1));
  return [
    ...fixes.map((fix, i) => (i === 0 ? fix : { ...fix, text: `then ${fix.text}` })),
    ...lists.flatMap((remedies) => remedies.slice(1)),
  ];
}

export const tooFewRouters = defineCondition({
  reason: 'too_few_routers',
  title: 'Too few routers can contribute',
  summary: 'Fewer routers can contribute than a round needs, because the others are not connected or decline rounds.',
  severity: 'broken',
  detail: describeMixedShortage,
  remedies: adviseOnShortage,
});

export const routersExhausted = defineCondition({
  reason: 'routers_exhausted',
  title: 'Some nodes have no budget left',
  summary:
    "Some nodes' own privacy budgets cannot pay for the next round, but rounds continue. This is a note while a " +
    'spare router remains.',
  severity: ({ hasSpare }: Routers & { readonly hasSpare: boolean }) => (hasSpare ? 'note' : 'due'),
  detail: ({ count, names }) =>
    `${count === 1 ? '1 router has' : `${count} routers have`} no privacy budget for the next round${formatList(names)}`,
  remedies: () => FIX_BUDGETS,
});

export const routersConnecting = defineCondition({
  reason: 'routers_connecting',
  title: 'Routers are still reconnecting',
  summary: 'The coordinator has just started, and too few routers have reconnected.',
  severity: 'due',
  detail: describeShortage,
  remedies: () => [{ actor: 'operator', text: 'check again in two minutes, because the coordinator has just started' }],
});

export const routersMissing = defineCondition({
  reason: 'routers_missing',
  title: 'Some routers are not connected',
  summary: 'Some routers are not connected, but rounds continue. This is a note while a spare router remains.',
  severity: ({ hasSpare }: Shortage & { readonly hasSpare: boolean }) => (hasSpare ? 'note' : 'due'),
  detail: ({ needed, connected, admitted, missing, hasSpare }) =>
    `${connected} of ${admitted} routers are connected, and a round needs ${needed}${formatMissing(missing)}` +
    (hasSpare ? '' : '; rounds stop if another router fails'),
  remedies: () => [
    { actor: 'node_owner', text: 'start each missing node, because results lack its requests' },
    DIAGNOSE_NODE,
    { actor: 'authority', text: 'revoke those that will not return' },
  ],
});

interface Absence {
  readonly round: number;
  readonly count: number;
  readonly names: readonly string[];
}

/** The page shows the other names. */
const MAX_ABSENT_NAMES = 10;

export const roundLacksRouters = defineCondition({
  reason: 'round_lacks_routers',
  title: 'The last round lacks some routers',
  summary: 'The last published round [lacks some routers](monitoring.md#missing-routers).',
  severity: 'note',
  detail: ({ round, count, names }: Absence) =>
    `round ${round} lacks ${count === 1 ? '1 router' : `${count} routers`}${formatList(names, MAX_ABSENT_NAMES)}`,
  remedies: () => [CHECK_NODE_STATUS],
});

export const routersMissRounds = defineCondition({
  reason: 'routers_miss_rounds',
  title: 'Connected routers are missing rounds',
  summary:
    'A connected router that has contributed before [missed the last two rounds](monitoring.md#missing-routers).',
  severity: 'due',
  detail: ({ round, count, names }: Absence) =>
    `${count === 1 ? '1 router is' : `${count} routers are`} connected, but missed round ${round} and the published ` +
    `round before it${formatList(names, MAX_ABSENT_NAMES)}`,
  remedies: () => [
    { actor: 'operator', text: 'check that each proxy in front of the coordinator accepts large uploads' },
    CHECK_NODE_STATUS,
  ],
});

export const nodesRetainTooLittle = defineCondition({
  reason: 'nodes_retain_too_little',
  title: 'Nodes delete their data too early',
  summary: 'No round becomes due, because some nodes retain their data for less than [a period](rounds.md#periods).',
  severity: 'due',
  detail: ({ count, names, periodMs }: { count: number; names: readonly string[]; periodMs: number }) =>
    `no round has become due for over a period of ${formatDuration(periodMs)}, because ` +
    `${count === 1 ? '1 node retains its' : `${count} nodes retain their`} data for less than that${formatList(names)}`,
  remedies: ({ periodMs }) => [
    {
      actor: 'node_owner',
      text: `set observationRetentionHours to at least ${getRetentionHours(periodMs)}, and restart the node`,
    },
  ],
});

export const routersDecline = defineCondition({
  reason: 'routers_decline',
  title: 'Nodes declined the last round',
  summary: "Nodes declined the last round, because it exceeds their owners' limits.",
  severity: 'due',
  detail: ({ limits, absent }: { limits: readonly string[]; absent: string }) =>
    `nodes declined the last round because of their local limits: ${limits.join('; ')}${absent}`,
  remedies: () => [
    { actor: 'operator', text: 'change the plan to fit these limits' },
    { actor: 'node_owner', text: 'relax them if the plan must stay' },
  ],
  supersedes: ['insufficient_participants'],
});

/** The operator must contact each of these members, so the list is longer than others. */
const MAX_NAMES_WITHOUT_CONSENT = 100;

export interface WeakenedPolicy {
  readonly version: number;
  /** A clause for each weaker term. Empty if the coordinator no longer has the earlier policy. */
  readonly changes: readonly string[];
}

interface MissingConsent {
  readonly policy: WeakenedPolicy;
  readonly count: number;
  /** Empty if the reader may not see the routers. */
  readonly names: readonly string[];
  /** Whether the missing consent is the only reason why too few routers remain for a round. */
  readonly blocksRounds: boolean;
}

export const consentMissing = defineCondition<MissingConsent>({
  reason: 'consent_missing',
  title: 'Members have not consented',
  summary: 'Nodes decline every round, because their owners have not [accepted weaker terms](fleet.md#weaken-a-term).',
  severity: ({ blocksRounds }) => (blocksRounds ? 'broken' : 'due'),
  detail: ({ count, names, policy: { changes } }) =>
    changes.map((change) => `${change}; `).join('') +
    `${count === 1 ? '1 member has' : `${count} members have`} not consented to the policy's weaker terms, so ` +
    `${count === 1 ? 'its node declines' : 'their nodes decline'} every round` +
    (names.length > 0 ? `: ${formatNames(names, MAX_NAMES_WITHOUT_CONSENT)}` : ''),
  remedies: ({ policy }) => [
    {
      actor: 'node_owner',
      text: "read the terms in the node's status, and accept them with this command on the node's machine",
      command: ['privacy', 'accept', String(policy.version)],
    },
    { actor: 'authority', text: 'or restore the earlier terms' },
  ],
});

export const invalidInputs = defineCondition({
  reason: 'invalid_inputs',
  title: 'A router sent an invalid input',
  summary: 'A router [sent an invalid input](malicious-routers.md#respond-to-an-invalid-input).',
  severity: 'due',
  detail: ({ names }: { names: readonly string[] }) =>
    `${names.length === 1 ? '1 router' : `${names.length} routers`} sent an invalid input, ` +
    `which was excluded from the result: ${formatNames(names)}`,
  remedies: ({ names }) => [
    {
      actor: 'authority',
      text: 'revoke the router, because its software was modified or its key was stolen',
      command: ['routers', 'revoke', ...names],
    },
  ],
});

interface ProvenMisbehaviour {
  readonly count: number;
  readonly kinds: readonly string[];
  readonly names: readonly string[];
}

export const misbehaviourProven = defineCondition({
  reason: 'misbehaviour_proven',
  title: 'There is evidence of misbehaviour',
  summary:
    'The coordinator has evidence against a party, which a copied or restored node also causes. This clears after ' +
    'seven days, or when the party is revoked.',
  severity: 'due',
  detail: ({ count, kinds, names }: ProvenMisbehaviour) =>
    `the coordinator has evidence of misbehaviour (${kinds.join(', ')}) against ` +
    `${count === 1 ? '1 party' : `${count} parties`}${formatList(names)}`,
  remedies: () => [
    {
      actor: 'operator',
      text: 'review the evidence with its owner, because a copied or restored node also causes evidence',
      command: ['evidence', 'list'],
    },
    { actor: 'authority', text: 'or wait seven days for this to clear' },
    { actor: 'authority', text: 'or revoke a party that is no longer trusted' },
  ],
});
