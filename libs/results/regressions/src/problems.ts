/** Converts a report into the status and the conditions that nodes and the coordinator both show. */
import { type Actor, type Condition } from '@secagg/conditions/condition';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { historyIncomplete, modelRegressed, trafficCollapsed } from './conditions';
import { describeCollapses, describeRegression } from './describe';
import { describeDetection } from './describe-limits';
import { type FollowedReport, MAX_TESTED_KEYS } from './follower';

const MAX_LISTED_REGRESSIONS = 10;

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

export const listRegressionConditions = (report: RegressionReport, actor: Actor): Condition[] => [
  ...listAlarms(report).map((detail) => modelRegressed({ detail, actor })),
  ...listCollapses(report).map((detail) => trafficCollapsed({ detail, actor })),
];

function listCollapses(report: RegressionReport): string[] {
  const sentences = describeCollapses(report);
  const details = sentences.slice(0, MAX_LISTED_REGRESSIONS).map(toDetail);
  if (sentences.length > details.length) details.push(`the full report lists ${sentences.length} such models`);
  return details;
}

function listAlarms({ regressions }: RegressionReport): string[] {
  const details = regressions
    .slice(0, MAX_LISTED_REGRESSIONS)
    .map((regression) => toDetail(describeRegression(regression)));
  if (regressions.length > details.length)
    details.push(`the full report lists ${regressions.length} regressions, of which ${details.length} are shown here`);
  return details;
}

/** @param rounds the published rounds that the service cannot use, in ascending order */
export const listHistoryConditions = (rounds: readonly number[], cause: string, actor: Actor): Condition[] =>
  rounds.length === 0 ? [] : [historyIncomplete({ rounds, cause, actor })];
