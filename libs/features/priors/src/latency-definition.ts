/** Separates the latency of successful requests from that of all requests, so that an estimate never mixes them. */
import { omitsFailedLatencies } from '@secagg/schema/internal/layout/fields';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { NO_VALUES, type OwnStatistics, type RoundEvidence, type Summary } from './evidence';

export const hasSuccessLatency = ({ source }: RoundEvidence): boolean =>
  source.kind === 'sums' && omitsFailedLatencies(source.layout.fields);

/** Returns true if the cluster's latest round omits the latency of failures. Other cohorts do not influence this. */
export function usesSuccessLatency(rounds: readonly RoundEvidence[]): boolean {
  let latest: RoundEvidence | undefined;
  for (const round of rounds) {
    if (round.cluster === TOTALS) continue;
    if (!latest || (round.timeMs - latest.timeMs || round.round - latest.round) > 0) latest = round;
  }
  return latest !== undefined && hasSuccessLatency(latest);
}

/** Returns the latencies of successes. Statistics from an earlier release reveal them only if no request failed. */
export const readSuccessLatency = ({ success_latency, latency, count, successes }: OwnStatistics): Summary =>
  success_latency ?? (count === successes ? latency : NO_VALUES);
