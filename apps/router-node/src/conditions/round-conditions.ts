/** Declares the conditions of a node's participation in rounds. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { named } from '../config';

export const LOST_LEDGER_REMEDY =
  'To recover from a lost ledger, stop the node and reattach its original data directory. Alternatively, stop it, ' +
  'empty `dataDir`, and write the most rho that it can have spent into the .ledger file next to its identity key';

/** The node has no budget left. */
interface SpentBudget {
  readonly windowDays: number | null | undefined;
  /** When the node was last restored from a backup. */
  readonly restoredAtMs: number | undefined;
  /** False if the budget refills before the next round. */
  readonly blocksRound: boolean;
}

/** The remaining budget does not cover a vector round. */
export interface InsufficientBudget {
  /** True if the coordinator cannot start any round. Otherwise, only this node cannot take part. */
  readonly isClusterWide: boolean;
  /** When enough budget becomes available, or null if it never does. */
  readonly availableAtMs: number | null;
}

function describeInsufficientBudget({ isClusterWide, availableAtMs }: InsufficientBudget): string {
  const until = availableAtMs === null ? 'and never refills' : `until ${new Date(availableAtMs).toISOString()}`;
  return `the privacy budget of ${isClusterWide ? 'the cluster' : 'this node'} is too small for another round ${until}`;
}

const adviseOnInsufficientBudget = ({ isClusterWide }: InsufficientBudget): Remedy[] =>
  isClusterWide
    ? [
        { actor: 'operator', text: 'plan cheaper rounds' },
        { actor: 'authority', text: 'or sign a policy with a larger --budget-epsilon' },
      ]
    : [
        { actor: 'operator', text: 'plan cheaper rounds' },
        { actor: 'node_owner', text: `or raise ${named('budgetRho')}` },
      ];

function adviseOnSpentBudget({ windowDays, restoredAtMs }: SpentBudget): Remedy[] {
  const remedy = windowDays
    ? `wait until earlier charges leave the window of ${windowDays} days`
    : "raise `budgetRho` if the fleet's policy allows it, because this budget never refills";
  const restore =
    restoredAtMs === undefined
      ? ''
      : `. The node was restored from a backup, or started without its ledger, on ` +
        `${new Date(restoredAtMs).toISOString().slice(0, 10)}. That charges the whole budget unless you pass ` +
        `\`--assume-spent-rho\`. ${LOST_LEDGER_REMEDY}`;
  return [{ actor: 'node_owner', text: remedy + restore }];
}

export const budgetExhausted = defineCondition<SpentBudget | InsufficientBudget>({
  reason: 'budget_exhausted',
  title: 'The privacy budget is exhausted',
  summary:
    'The node has no privacy budget left, for example [after a restore](../guide/recover.md#restore-a-node), or ' +
    "its or the cluster's budget cannot cover another vector round.",
  severity: (facts) => ('blocksRound' in facts && facts.blocksRound ? 'broken' : 'due'),
  detail: (facts) =>
    'isClusterWide' in facts
      ? describeInsufficientBudget(facts)
      : "this node's privacy budget is exhausted, so it skips rounds",
  remedies: (facts) => ('isClusterWide' in facts ? adviseOnInsufficientBudget(facts) : adviseOnSpentBudget(facts)),
});

/** The order matters, because a node skips every round whose deadline is shorter than its `prepareMs` needs. */
const adviseOnMissedSlot = (): Remedy[] => [
  { actor: 'node_owner', text: 'wait for the retry or the next round, which the node joins automatically' },
  { actor: 'operator', text: "if this recurs, raise `durationMs` in the coordinator's plan, for example by 30 s" },
  {
    actor: 'node_owner',
    text:
      `if it recurs after that, raise ${named('prepareMs')} by the same amount; never tune it to your traffic, ` +
      "because the send time would then reveal the traffic's volume",
  },
];

export const roundSkipped = defineCondition<{ round: number; problem: string; code: string; isExpected: boolean }>({
  reason: 'round_skipped',
  title: 'This node skipped a round',
  summary:
    'The node rejected the latest round. This is a note if the node started or joined too late for it, if its ' +
    'store is newer than the period, if the policy or roster changed during the round, or if its clock has since ' +
    'been corrected.',
  severity: ({ isExpected }) => (isExpected ? 'note' : 'due'),
  detail: ({ round, problem, code }) => `this node did not join round ${round}: ${problem} (${code})`,
  remedies: ({ isExpected, code }) => {
    if (isExpected)
      return [{ actor: 'node_owner', text: 'wait for a later round, which the node joins automatically' }];
    if (code === 'slot_missed') return adviseOnMissedSlot();
    return [
      { actor: 'node_owner', text: 'correct the cause if it is on this node, and wait for the next round' },
      { actor: 'operator', text: "check the coordinator's plan otherwise" },
    ];
  },
});

export const totalsMissing = defineCondition<{ problem: string }>({
  reason: 'totals_missing',
  title: 'Carried totals are missing',
  summary:
    'The node declined the latest round, because it lacks [totals that the round carries](rounds.md#carried-totals).',
  severity: 'note',
  detail: ({ problem }) => `${problem}; the node has therefore not joined that round`,
  remedies: () => [
    { actor: 'node_owner', text: 'wait for the retry or the next round, which the node joins automatically' },
    {
      actor: 'operator',
      text: "if this recurs, check that the header Secagg-Carried of the node's polls reaches the coordinator unchanged",
    },
  ],
});

export const resultOverdue = defineCondition<{ hasResult: boolean }>({
  reason: 'result_overdue',
  title: 'The result is overdue',
  summary: 'The node has verified no round [for five periods](alerts.md#secaggresultoverdue).',
  severity: 'broken',
  detail: ({ hasResult }) =>
    hasResult
      ? "the fleet's next result is overdue, so its values are outdated and new regressions go unnoticed"
      : "the fleet's result is overdue, and this node has not verified any since it joined",
  remedies: () => [
    { actor: 'node_owner', text: "fix this node's other problems, if it has any" },
    { actor: 'operator', text: "check the coordinator's status otherwise" },
  ],
});

export const quarantined = defineCondition<{ untilRound: number }>({
  reason: 'quarantined',
  title: 'This node is in quarantine',
  summary: 'The node sent an invalid input, and the policy has a quarantine.',
  severity: 'broken',
  detail: ({ untilRound }) => `the coordinator has quarantined this node until round ${untilRound}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: 'reinstall the node and replace its key, because its software was modified or its key was stolen',
    },
  ],
});

export const receiptNotHonoured = defineCondition<{ count: number }>({
  reason: 'receipt_not_honoured',
  title: 'An accepted contribution was excluded',
  summary: 'The coordinator [excluded an accepted contribution](#a-receipt-was-not-honoured).',
  severity: 'due',
  detail: ({ count }) =>
    `the coordinator issued a receipt but excluded the contribution (${count === 1 ? 'once' : `${count} times`})`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: "send the evidence to the fleet's authority; `receipts_not_honoured` in the node's /v1/status has its URL",
    },
  ],
});

export const roundForgotten = defineCondition<{ count: number; latest: number; hasRecovered: boolean }>({
  reason: 'round_forgotten',
  title: 'This node has no record of a round',
  summary:
    'A round includes the node without its knowledge, after [a rollback](recovery.md#a-node-that-was-rolled-back) or ' +
    'because it runs twice. This becomes a note when a later round includes the node, and clears after seven days.',
  severity: ({ hasRecovered }) => (hasRecovered ? 'note' : 'due'),
  detail: ({ count, latest }) =>
    (count > 1 ? `${count} rounds, most recently round ${latest}, include` : `round ${latest} includes`) +
    ' a contribution that this node has no record of, so the node was rolled back to a snapshot or a second copy of ' +
    'it is running; the node has added the cost to its ledger',
  remedies: () => [
    { actor: 'node_owner', text: 'stop any second copy, because each node needs its own identity and directory' },
    {
      actor: 'node_owner',
      text: `if the node was rolled back, set ${named('budgetRho')} to what certainly remains, because it may lack other charges`,
    },
  ],
});

export const certificateEnds = defineCondition<{ id: string; ends: string }>({
  reason: 'certificate_ends',
  title: 'A certificate needs renewal',
  summary: 'The certificate is due for renewal.',
  severity: 'due',
  detail: ({ ends }) => `this node's certificate expires on ${ends.slice(0, 10)}`,
  remedies: ({ id }) => [{ actor: 'authority', text: 'renew it', command: ['fleet', 'renew', id] }],
});

export const noPeriods = defineCondition<{ detail: string }>({
  reason: 'no_periods',
  title: 'A round can expose one router',
  summary: "A round can publish one router's totals. [Enable periods](upgrading.md#convert-a-cluster).",
  severity: 'note',
  detail: ({ detail }) => detail,
  remedies: () => [
    {
      actor: 'operator',
      text: "allow only one round per period, unless this fleet is only for evaluation; the coordinator's status shows how",
    },
  ],
});

export const budgetModeDiffers = defineCondition<{ rounds: number; days: number }>({
  reason: 'budget_mode_differs',
  title: 'The budget modes differ',
  summary:
    "The policy has [the budget mode](rounds.md#budget-modes) `event`, but the node's `budgetProtects` is " +
    '`window`, and its budget cannot pay for every round.',
  severity: 'due',
  detail: ({ rounds, days }) =>
    "the fleet's policy has the budget mode `event`, but this node enforces `window`, so it can exhaust its " +
    `budget after ${rounds} rounds and then skip rounds ${days === Infinity ? 'permanently' : `for up to ${days} days`}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        `set ${named('budgetProtects')} to event if you accept its weaker guarantee (docs/reference/rounds.md, ` +
        '"Budget modes")',
    },
    { actor: 'authority', text: 'use `window` otherwise' },
  ],
});
