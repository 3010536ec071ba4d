/** Declares the conditions of a node that rejects the coordinator's numbers, or its request for a seat. */
import { type Condition, defineCondition } from '@secagg/conditions/condition';
import { RAISE_VERSIONS } from '@secagg/host/contact-conditions';
import { named } from '../config';

/** A number from the coordinator that is not above the node's highest, or too far above it. */
export interface NumberGap {
  readonly kind: 'round' | 'epoch';
  readonly offered: number;
  readonly highest: number;
}

export interface RejectedSeat {
  readonly epoch: number;
  readonly problem: string;
  readonly code: string;
  /** Present if the epoch's number is the cause. */
  readonly gap: NumberGap | undefined;
  /** Whether the offer names an earlier policy or roster than the node has. */
  readonly isOutdated: boolean;
}

/** The largest value that `secagg restore --assume-rounds` accepts. */
const MAX_ASSUMED_ROUNDS = 1_000_000;

const countMissing = ({ offered, highest }: NumberGap): number => highest - offered + 1;

export const outOfReach = defineCondition<NumberGap>({
  reason: 'out_of_reach',
  title: 'The coordinator is too far ahead',
  summary: "The coordinator's round or epoch numbers are [too far ahead](recovery.md#a-node-is-locked-out).",
  severity: 'due',
  detail: ({ kind, offered, highest }) =>
    `this node rejects ${kind} ${offered}, because it is too far above the node's highest ${kind} (${highest}); ` +
    'this happens if a node misses several recoveries of the coordinator',
  remedies: ({ kind, offered }) => [
    { actor: 'operator', text: `confirm that the coordinator was recovered, and has reached ${kind} ${offered}` },
    { actor: 'node_owner', text: `then set ${named('reachFrom')} to ${offered}, and restart the node` },
  ],
  supersedes: ['round_skipped'],
});

export const coordinatorBehind = defineCondition<NumberGap>({
  reason: 'coordinator_behind',
  title: 'The coordinator is behind this node',
  summary: 'The coordinator uses round or epoch numbers that [the node has passed](recovery.md#a-node-is-locked-out).',
  severity: 'due',
  detail: ({ kind, offered, highest }) =>
    `the coordinator is at ${kind} ${offered}, but this node has already reached ${kind} ${highest}, and never ` +
    'accepts a number twice',
  remedies: (gap) => [
    {
      actor: 'operator',
      text:
        'if the coordinator has not been recovered since, stop it, back it up, and restore that new backup with ' +
        `\`--assume-rounds ${Math.min(MAX_ASSUMED_ROUNDS, countMissing(gap))}\` (docs/reference/recovery.md, ` +
        '"A node is locked out")',
    },
  ],
  supersedes: ['round_skipped'],
});

export const seatRejected = defineCondition<RejectedSeat>({
  reason: 'seat_rejected',
  title: 'A committee seat was rejected',
  summary: 'The node rejected its latest seat on the committee, or the coordinator did not accept the seat.',
  severity: 'due',
  detail: ({ epoch, problem, code }) => `this node has no seat in epoch ${epoch}: ${problem} (${code})`,
  remedies: ({ isOutdated }) =>
    isOutdated
      ? [
          {
            actor: 'authority',
            text: 'publish the current policy and roster, because the coordinator has earlier ones than this node',
            command: ['fleet', 'publish'],
          },
          RAISE_VERSIONS,
        ]
      : [
          {
            actor: 'node_owner',
            text: 'correct the cause if it is on this node, and wait for the next offer of a seat',
          },
          { actor: 'operator', text: "check the coordinator's clock and documents otherwise" },
        ],
});

/** Returns at most one condition for each direction, because the remedy for the largest gap covers the others. */
export function describeGaps(gaps: readonly NumberGap[]): Condition[] {
  const ahead = gaps.filter((gap) => gap.offered > gap.highest).sort((a, b) => b.offered - a.offered);
  const behind = gaps.filter((gap) => gap.offered <= gap.highest).sort((a, b) => countMissing(b) - countMissing(a));
  return [...ahead.slice(0, 1).map(outOfReach), ...behind.slice(0, 1).map(coordinatorBehind)];
}
