/** Declares the conditions of a node's disk and clock. */
import { defineCondition } from '@secagg/conditions/condition';

/** After this many failures in a row, the node counts as unable to store reports. */
const FAILURES_UNTIL_BROKEN = 3;

export interface FailedWrites {
  readonly failures: number;
  /** The failures since the last successful write. */
  readonly consecutive: number;
  /** Why the last write failed, if the error is a known one. */
  readonly cause: string | undefined;
}

export const writesFailing = defineCondition<FailedWrites>({
  reason: 'writes_failing',
  title: 'Reports could not be stored',
  summary:
    'The node [failed to store reports](#a-node-cannot-store-reports). This is `due`, and `broken` after three ' +
    'failures in a row.',
  severity: ({ consecutive }) => (consecutive >= FAILURES_UNTIL_BROKEN ? 'broken' : 'due'),
  detail: ({ failures, consecutive, cause }) =>
    `this node failed to store reports ${failures === 1 ? 'once' : `${failures} times`}${cause ? ` (${cause})` : ''}` +
    `${consecutive === 0 ? ', although its latest write succeeded' : ''}; those reports are lost unless the gateway ` +
    'sends them again',
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        "check the free space of the data directory, and the errors in the node's log; this problem clears within a " +
        'minute once reports are stored again',
    },
  ],
});

export const clockOff = defineCondition<{ aheadMs: number; toleranceMs: number }>({
  reason: 'clock_off',
  title: 'The clocks disagree',
  summary: "The node's clock differs from the coordinator's by more than [the policy tolerates](#network-and-clocks).",
  severity: 'broken',
  detail: ({ aheadMs, toleranceMs }) =>
    `this node's clock is about ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} the ` +
    `coordinator's (limit: ${toleranceMs / 1000} s), so the node cannot join rounds`,
  remedies: () => [
    { actor: 'node_owner', text: "synchronise this machine's clock with NTP" },
    {
      actor: 'operator',
      text: "synchronise the clocks of the coordinator and its proxy if this node's clock is correct",
    },
  ],
  supersedes: ['round_skipped'],
});
