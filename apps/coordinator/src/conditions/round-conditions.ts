/** The conditions of a cluster's last round, and of the terms under which its rounds run. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { CHECK_NODE_STATUS, DIAGNOSE_NODE } from './router-conditions';

interface Shortfall {
  /** The number of routers that declined the round. */
  readonly declined: number;
  /** True if too few routers were connected and willing, so that more time would not have helped. */
  readonly wasHopeless: boolean;
}

const RESTORE_ROUTERS: readonly Remedy[] = [
  { actor: 'operator', text: 'fix the problems of the routers that declined it or were not connected, if they remain' },
  CHECK_NODE_STATUS,
];

const ALLOW_MORE_TIME: readonly Remedy[] = [
  CHECK_NODE_STATUS,
  { actor: 'operator', text: 'if nodes missed the deadline, give them more time with a longer `durationMs`' },
  {
    actor: 'node_owner',
    text:
      'if a node still reports `slot_missed` after that, raise its `prepareMs` by the same amount, and never tune ' +
      'that setting to its traffic',
  },
];

export const insufficientParticipants = defineCondition<Shortfall>({
  reason: 'insufficient_participants',
  title: 'Too few routers contributed',
  summary: 'The last round aborted, because too few routers contributed.',
  severity: 'due',
  detail: ({ declined }) =>
    `fewer routers contributed than the round required${declined > 0 ? `, and ${declined} declined it` : ''}`,
  remedies: ({ wasHopeless }) => [
    ...(wasHopeless ? RESTORE_ROUTERS : ALLOW_MORE_TIME),
    { actor: 'operator', text: 'if the rounds are scheduled, wait for the retry, which starts automatically' },
  ],
});

export const modeRemoved = defineCondition({
  reason: 'policy',
  title: 'The policy does not allow the last round',
  summary: 'The last round aborted, because it summed reward signals without signed pairs.',
  severity: 'note',
  detail: () => 'the round had no signed pairs, which this release requires for reward signals',
  remedies: () => [{ actor: 'operator', text: 'wait for the next round, which starts once the cluster signs pairs' }],
});

export const noValidProposal = defineCondition({
  reason: 'no_valid_proposal',
  title: 'The committee did not agree',
  summary: 'The committee did not agree on the contributions of the last round.',
  severity: 'due',
  detail: () => 'the committee did not agree on a set of contributions in time',
  remedies: () => [
    { actor: 'operator', text: 'check that the committee members are reachable and that their clocks are correct' },
  ],
});

export const coordinatorRestored = defineCondition({
  reason: 'coordinator_restored',
  title: 'A restore aborted the last round',
  summary: 'The last round aborted, because the coordinator was restored.',
  severity: 'note',
  detail: () => 'the coordinator was restored from a backup',
  remedies: () => [{ actor: 'operator', text: 'wait for the next round, which will have a much higher number' }],
});

export const undecided = defineCondition({
  reason: 'undecided',
  title: 'The last round is undecided',
  summary: 'Too few committee members voted on the last round.',
  severity: 'due',
  detail: () => 'the committee did not reach a quorum in time',
  remedies: () => [{ actor: 'node_owner', text: 'start each stopped member' }, DIAGNOSE_NODE],
});

export const implausible = defineCondition({
  reason: 'implausible',
  title: 'An implausible result was withheld',
  summary: 'The last result was withheld, because honest nodes could not have produced it.',
  severity: 'due',
  detail: () => 'the result was withheld because honest nodes could not have produced these sums',
  remedies: () => [
    { actor: 'operator', text: "ask the owners of the round's routers whether their nodes were modified" },
    {
      actor: 'authority',
      text: 'if the policy has no proofs, require them, so that a round excludes an invalid input',
    },
  ],
});

/** The reasons for which an empty round is no fault of the fleet. */
export type Excuse = 'manual' | 'watching';

interface EmptyRound {
  /** True if pairs stayed encrypted, and false if their counts were below the noise. */
  readonly isClosed: boolean;
  readonly excuse: Excuse | undefined;
}

function adviseOnEmptyRound({ isClosed, excuse }: EmptyRound): Remedy {
  if (excuse === 'manual')
    return { actor: 'operator', text: 'report more traffic to the nodes before you start the next round' };
  if (excuse === 'watching')
    return {
      actor: 'operator',
      text: 'keep the schedule, because the detection of regressions also uses withheld values',
    };
  return isClosed
    ? {
        actor: 'authority',
        text: 'collect for longer between rounds, list fewer tasks, or lower --min-routers-per-pair',
      }
    : { actor: 'operator', text: 'collect for longer between rounds, or list fewer models and tasks' };
}

export const allWithheld = defineCondition({
  reason: 'all_withheld',
  title: 'Every value was withheld',
  summary: 'No model–task pair had enough requests in the last round.',
  severity: ({ excuse }: EmptyRound) => (excuse ? 'note' : 'due'),
  detail: ({ isClosed }) =>
    isClosed
      ? 'no model–task pair had enough requests from enough routers to be decrypted'
      : 'no model had enough requests to stand out from the noise',
  remedies: (facts) => [adviseOnEmptyRound(facts)],
});

export const noNoise = defineCondition({
  reason: 'no_noise',
  title: 'Exact values were published',
  summary: 'A round published exact values, so there is no privacy guarantee.',
  severity: 'note',
  detail: ({ round }: { round: number }) =>
    `round ${round} published exact values without noise, so there is no privacy guarantee`,
  remedies: () => [{ actor: 'operator', text: 'set an epsilon in the plan, unless this fleet is only for evaluation' }],
});

interface MissingPeriods {
  readonly cluster: string;
  readonly detail: string;
  /** Explains why the cluster cannot have periods, if that is so. */
  readonly obstacle: string | undefined;
}

export const noPeriods = defineCondition({
  reason: 'no_periods',
  title: 'A round can expose one router',
  summary: "The cluster has no [periods](rounds.md#periods), so an extra round can publish one router's totals.",
  severity: 'note',
  detail: ({ detail }: MissingPeriods) => detail,
  remedies: ({ cluster, obstacle }) => [
    obstacle === undefined
      ? {
          actor: 'authority',
          text: 'allow only one round per period, unless this fleet is only for evaluation',
          command: ['fleet', 'upgrade', '--cluster', cluster, '--periods'],
        }
      : { actor: 'authority', text: obstacle },
  ],
});
