/** Converts a report into the status and the problems that nodes and the coordinator both show. */
import { type RegressionReport } from '@secagg/schema/internal';
import { describeCollapses, describeDetection, describeRegression } from './describe';
import { type FollowedReport, MAX_TESTED_KEYS } from './follower';

const MAX_LISTED_REGRESSIONS = 10;

type Problem = {
  readonly reason: string;
  readonly detail: string;
  readonly action: string;
  readonly severity: 'due' | 'note';
};

/** Returns undefined if there are no rounds, as on a standalone node or in a vector cluster. */
export function getRegressionStatus(report: FollowedReport): { active: number; detection: string } | undefined {
  if (report.rounds.length === 0) return undefined;
  const isTooLarge = report.unused_rounds.some(
    ({ round, reason }) => reason === 'too_large' && round === report.rounds.at(-1),
  );
  const detection = isTooLarge
    ? `Rounds are not tested, because the catalogue has more than ${MAX_TESTED_KEYS} model–task pairs.`
    : describeDetection(report);
  return { active: report.regressions.length, detection };
}

const toDetail = (sentence: string): string => sentence.replace(/^The (.*)\.$/s, 'the $1');

export const listRegressionProblems = (report: RegressionReport): Problem[] => [
  ...listAlarms(report),
  ...listCollapses(report),
];

function listCollapses(report: RegressionReport): Problem[] {
  const sentences = describeCollapses(report);
  const details = sentences.slice(0, MAX_LISTED_REGRESSIONS).map(toDetail);
  if (sentences.length > details.length) details.push(`the full report lists ${sentences.length} such models`);
  const action = "check the provider's status, unless the routers have stopped using the model on purpose";
  return details.map((detail) => ({ reason: 'traffic_collapsed', detail, action, severity: 'note' }));
}

function listAlarms({ regressions }: RegressionReport): Problem[] {
  const details = regressions
    .slice(0, MAX_LISTED_REGRESSIONS)
    .map((regression) => toDetail(describeRegression(regression)));
  if (regressions.length > details.length)
    details.push(`the full report lists ${regressions.length} regressions, of which ${details.length} are shown here`);
  const action = "confirm this on your own requests or with the model's provider; an alarm never moves traffic";
  return details.map((detail) => ({ reason: 'model_regressed', detail, action, severity: 'due' }));
}

/** @param rounds the published rounds that the service cannot use, in ascending order */
export function listHistoryProblems(rounds: readonly number[], cause: string): Problem[] {
  if (rounds.length === 0) return [];
  const subject =
    rounds.length === 1 ? `round ${rounds[0]}` : `${rounds.length} rounds from ${rounds[0]} to ${rounds.at(-1)}`;
  return [
    {
      reason: 'regression_history_incomplete',
      detail: `the regression report lacks ${subject}, because ${cause}`,
      action: "no action is needed, but other parties' reports can differ until new rounds have replaced the gap",
      severity: 'note',
    },
  ];
}
