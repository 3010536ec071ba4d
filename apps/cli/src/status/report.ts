/** The parts that the status reports of all services share. */
import { type Overview } from '@secagg/client';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { getVerdict } from '@secagg/conditions/verdict';
import { CommandResult, ExitWithStatus } from '../base/output';
import { formatProblem } from './problem-lines';
import { type Target } from '../target/target';

const DEGRADED = 2;

/** The output has two states, so a broken service is also `degraded`. */
export function buildReport<Status extends object>(
  problems: readonly Pick<Due, 'severity'>[],
  json: Status,
  formatLines: (state: string) => string[],
): CommandResult<Status> {
  const isWell = getVerdict(problems) === 'well';
  const state = isWell ? 'well' : 'degraded';
  const failure = isWell ? undefined : new ExitWithStatus(DEGRADED);
  return new CommandResult({ state, ...json }, formatLines(state).join('\n'), failure);
}

export const formatProblems = (target: Target, title: string, problems: readonly Due[]): string[] => [
  ...(problems.length > 0 ? ['', `${title}:`] : []),
  ...problems.flatMap((problem, i) => [
    ...(i > 0 ? [''] : []),
    ...formatProblem(target, problem).map((line) => `  ${line}`),
  ]),
];

type Cluster = Overview['clusters'][number];

export function formatRegressions(status: Cluster['regressions']): string[] {
  if (!status) return [];
  const { active, detection } = status;
  return [`models     ${active || 'No'} ${active === 1 ? 'regression' : 'regressions'} found. ${detection}`];
}
