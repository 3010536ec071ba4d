/** The parts that the status reports of all services share. */
import { type Due, type Overview } from '@secagg/client';
import { CommandResult, ExitWithStatus } from '../output';
import { formatAction } from '../problems';

const DEGRADED = 2;

export const buildReport = (
  isHealthy: boolean,
  json: object,
  formatLines: (state: string) => string[],
): CommandResult => {
  const state = isHealthy ? 'well' : 'degraded';
  return new CommandResult(
    { state, ...json },
    formatLines(state).join('\n'),
    isHealthy ? undefined : new ExitWithStatus(DEGRADED),
  );
};

export const formatProblems = (problems: readonly Due[]): string[] => [
  ...(problems.length > 0 ? ['', 'To do:'] : []),
  ...problems.flatMap((problem) => [`  ${problem.reason}: ${problem.detail}`, `    -> ${formatAction(problem)}`]),
];

type Cluster = Overview['clusters'][number];

export function formatRegressions(status: Cluster['regressions']): string[] {
  if (!status) return [];
  const { active, detection } = status;
  return [`models     ${active || 'No'} ${active === 1 ? 'regression' : 'regressions'} found. ${detection}`];
}
