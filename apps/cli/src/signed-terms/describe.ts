/** States what a cluster publishes, and how far its sums hide each router's totals. */
import { describeMissingPeriods } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { getSignedBounds } from '@secagg/schema/internal';

export const REMAINING_EXPOSURE =
  'A sum can still reveal a router that alone uses a model or task, alone omits quality or cost, or alone occupies a ' +
  "range of latency or price. A coordinator that keeps excluding a router can learn that router's long-run averages. " +
  "Even with periods, it can isolate a router's shared comparisons, or its totals if the other routers send only one " +
  'signal per period or have full stores.';

export const formatPeriod = (ms: number): string => (ms % 3_600_000 === 0 ? `${ms / 3_600_000} h` : `${ms / 1000} s`);

export function describeLayout({ layout }: ClusterPolicy): string | undefined {
  if (!layout) return undefined;
  const { latency, cost } = getSignedBounds(layout);
  const bounds = `, clipped to ${latency} s and ${Number((cost * 1e6).toPrecision(10))} USD per million tokens`;
  return `${layout.measures.join(', ')} from ${layout.input}${layout.input === 'signals' ? bounds : ''}`;
}

export function describePeriods(policy: ClusterPolicy): string | undefined {
  if (policy.periods)
    return `every sum covers the same period of ${formatPeriod(policy.periods.min_ms)} or more, at three quarters or more of the routers`;
  const note = describeMissingPeriods(policy);
  return note && `${note.detail}; ${note.action}`;
}
