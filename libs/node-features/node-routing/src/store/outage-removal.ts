import { noOwnStatistics } from '@secagg/priors';
import { type OutageFailures } from '@secagg/routing';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type OwnRequests } from './own-requests';

/**
 * Subtracts the failures of an outage from the node's own statistics, so that the model regains its rank. These
 * statistics only feed the private priors. The rows that wait for a round are not touched.
 */
export function removeOutageFailures(
  own: Pick<OwnRequests, 'removeFailures' | 'statisticsAt'>,
  failures: readonly OutageFailures[],
): void {
  for (const { model, task, hourMs, callerKey, untimed = 0, ...latency } of failures) {
    const key = joinKey(model, task);
    const stored = own.statisticsAt(key, hourMs);
    // The store may contain fewer failures than were recorded here, for example if it was cleared during the outage.
    const count = Math.min(latency.count, stored.count - stored.successes);
    if (count <= 0) continue;
    const share = count / latency.count;
    const removed = {
      count: share * untimed - count,
      sum: -Math.min(share * latency.sum, stored.latency.sum),
      squares: -Math.min(share * latency.squares, stored.latency.squares),
    };
    own.removeFailures(key, { ...noOwnStatistics, count: -count, latency: removed }, hourMs, callerKey);
  }
}
