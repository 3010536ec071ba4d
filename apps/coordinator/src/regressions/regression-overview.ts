/** Adds a cluster's regressions, and any lack of history, to the overview. */
import { type Overview } from '@secagg/client';
import { renderCondition } from '@secagg/conditions';
import { shellQuote } from '@secagg/host';
import { type CoordinatorState } from '@secagg/protocol';
import {
  getRegressionStatus,
  listHistoryConditions,
  listRegressionConditions,
  RETAINED_ROUNDS,
} from '@secagg/regressions';
import { DAY_MS } from '../cluster-config';
import { type Found } from '../rounds/next-round';
import { withActiveInterval } from '../rounds/sampling';
import { type RouteParts } from '../routes/route';

type Sources = Pick<RouteParts, 'regressions' | 'clusters' | 'config'>;

const RETENTION_NEEDS = [
  { setting: 'recordRetentionMs', rounds: RETAINED_ROUNDS, purpose: 'detecting regressions' },
  // A report lists the regressions of the last 44 rounds, and each of them depends on up to 44 earlier rounds.
  { setting: 'transcriptRetentionMs', rounds: 88, purpose: 'recomputing regressions' },
] as const;

const RECOVERING: Found = {
  reason: 'regression_history_incomplete',
  detail: 'regressions are not known yet, because the coordinator is reading the transcripts of an earlier release',
  action: 'check again in a few minutes',
  severity: 'note',
};

export async function describeRegressions(
  { view, numbering }: CoordinatorState,
  { regressions, clusters, config }: Sources,
  cluster: string,
): Promise<{ status?: Overview['clusters'][number]['regressions']; problems: Found[] }> {
  const planned = clusters.get(cluster);
  if (planned?.plan.vector) return { problems: [] };
  if (regressions.isRecovering(cluster)) return { problems: [RECOVERING] };
  const report = await regressions.get(cluster);
  const plannedMs =
    planned?.trigger.kind === 'interval' ? withActiveInterval(view, planned.plan, planned.trigger).everyMs : 0;
  return {
    status: getRegressionStatus(report),
    problems: [
      ...[
        ...listRegressionConditions(report, 'operator'),
        ...listHistoryConditions(
          report.unavailable_rounds,
          'no valid transcript remained after the upgrade',
          'operator',
        ),
      ].map((condition) => renderCondition(condition, { actors: ['operator'], quote: shellQuote })),
      ...(planned ? checkRestore(numbering.skippedTo.get(cluster) ?? numbering.skipped, report.rounds) : []),
      ...checkRetention(config, Math.max(plannedMs, regressions.getIntervalMs(cluster))),
    ],
  };
}

/**
 * A coordinator cannot list the rounds that it lost in a move, a restore or a rollback, but it skips their numbers.
 * @param skippedTo the highest skipped round number, or 0 if none was skipped
 */
function checkRestore(skippedTo: number, rounds: readonly number[]): Found[] {
  if (skippedTo === 0 || (rounds.at(-1) ?? 0) >= skippedTo + RETAINED_ROUNDS) return [];
  return [
    {
      reason: 'regression_history_incomplete',
      detail:
        `the regression report may lack rounds and baselines from before round ${skippedTo + 1}, ` +
        "because the coordinator's database was replaced or restored",
      action: "check a node's report for regressions that began before that round",
      severity: 'note',
    },
  ];
}

const checkRetention = (config: Sources['config'], intervalMs: number): Found[] =>
  RETENTION_NEEDS.filter(({ setting, rounds }) => config[setting] < rounds * intervalMs).map(
    ({ setting, rounds, purpose }) => ({
      reason: 'retention_too_short',
      detail: `${purpose} needs ${rounds} rounds, but \`${setting}\` covers only ${Math.floor(config[setting] / intervalMs)}`,
      // The extra third allows for rounds that fail.
      action: `set \`${setting}\` to ${Math.ceil((4 * rounds * intervalMs) / (3 * DAY_MS)) * DAY_MS}, and restart the coordinator`,
      severity: 'note',
    }),
  );
