/** Adds a cluster's regressions, and any lack of history, to the overview. */
import { type Condition } from '@secagg/conditions/condition';
import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { getRegressionStatus, listHistoryConditions, listRegressionConditions } from '@secagg/regressions/problems';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { historyRecovering, historyRestored, retentionTooShort } from '../conditions/service-conditions';
import { type Config } from '../config';
import { type LiveClusters } from '../planning/clusters';
import { type RegressionReports } from '../results/regression-reports';

const RETENTION_NEEDS = [
  { setting: 'recordRetentionMs', rounds: RETAINED_ROUNDS, purpose: 'detecting regressions' },
  // A report lists the regressions of the last 44 rounds, and each of them depends on up to 44 earlier rounds.
  { setting: 'transcriptRetentionMs', rounds: 88, purpose: 'recomputing regressions' },
] as const;

export async function describeRegressions(
  { numbering }: CoordinatorState,
  clusters: LiveClusters,
  config: Omit<Config, 'clusters'>,
  regressions: RegressionReports,
  cluster: string,
): Promise<{ status?: Overview['clusters'][number]['regressions']; conditions: Condition[] }> {
  const planned = clusters.get(cluster);
  if (planned?.plan.vector) return { conditions: [] };
  if (regressions.isRecovering(cluster)) return { conditions: [historyRecovering()] };
  // The overview must remain readable if the report fails. The task then retries, and reports a lasting failure.
  const report = await regressions.get(cluster).catch(() => regressions.refresh([cluster]));
  if (!report) return { conditions: [] };
  const plannedMs = planned?.trigger.kind === 'interval' ? planned.trigger.everyMs : 0;
  return {
    status: getRegressionStatus(report),
    conditions: [
      ...listRegressionConditions(report, 'operator'),
      ...listHistoryConditions(report.unavailable_rounds, 'no valid transcript remained after the upgrade', 'operator'),
      ...(planned ? checkRestore(numbering.skippedTo.get(cluster) ?? numbering.skipped, report.rounds) : []),
      ...checkRetention(config, Math.max(plannedMs, regressions.getIntervalMs(cluster))),
    ],
  };
}

/**
 * A coordinator cannot list the rounds that it lost in a move, a restore or a rollback, but it skips their numbers.
 * @param skippedTo the highest skipped round number, or 0 if none was skipped
 */
function checkRestore(skippedTo: number, rounds: readonly number[]): Condition[] {
  if (skippedTo === 0 || (rounds.at(-1) ?? 0) >= skippedTo + RETAINED_ROUNDS) return [];
  return [historyRestored({ firstRound: skippedTo + 1 })];
}

const checkRetention = (
  config: Pick<Config, 'recordRetentionMs' | 'transcriptRetentionMs'>,
  intervalMs: number,
): Condition[] =>
  RETENTION_NEEDS.filter(({ setting, rounds }) => config[setting] < rounds * intervalMs).map((need) =>
    retentionTooShort({ ...need, retentionMs: config[need.setting], intervalMs }),
  );
