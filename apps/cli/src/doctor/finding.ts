/** The results of the doctor's checks, and the report that lists them. */
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { type Actor, type Condition } from '@secagg/conditions/condition';
import { formatAction, renderCondition } from '@secagg/conditions/render';
import { getVerdict, type Verdict } from '@secagg/conditions/verdict';
import { shellQuote } from '@secagg/host/shell-quote';
import { CommandResult, ExitWithStatus } from '../base/output';
import { formatProblem } from '../status/problem-lines';
import { OWNERS, withExecutable } from '../status/problems';
import { type Target } from '../target/target';

/** The result of one check, as it appears in the JSON output. */
export interface Finding extends Pick<Due, 'title' | 'remedies' | 'steps'> {
  /** A stable code that identifies the problem or the check. */
  readonly check: string;
  readonly state: 'ok' | 'fault';
  readonly detail: string;
  /** The text of all remedies. */
  readonly action?: string;
  /** Present if the running service reported the problem. */
  readonly severity?: Due['severity'];
}

export const ok = (check: string, detail: string): Finding => ({ check, state: 'ok', detail });

/** Treats a problem as the result of the doctor's own check. Unless it is a note, it is a fault. */
export const toOwnFinding = (problem: Due): Finding => ({
  check: problem.reason,
  state: getVerdict([problem]) === 'well' ? 'ok' : 'fault',
  detail: problem.detail,
  action: formatAction(problem),
  remedies: problem.remedies,
});

/** @param roles the reader's roles, in addition to owning the node and its gateway */
export const report = (condition: Condition, ...roles: readonly Actor[]): Finding =>
  toOwnFinding(renderCondition(condition, { actors: [...OWNERS, ...roles], quote: shellQuote }));

/** The service cannot store data. The doctor opens no database, so it relies on the service to report this. */
const STORAGE_REASONS: readonly string[] = ['store_unwritable', 'writes_failing'];

/**
 * Unless it concerns storage, a reported problem is not a fault of the setup, because it can be temporary or outlast
 * its cause by some minutes.
 */
export const toReportedFindings = (problems: readonly Due[]): Finding[] =>
  problems.map((problem) => ({
    ...toOwnFinding(problem),
    state: STORAGE_REASONS.includes(problem.reason) ? 'fault' : 'ok',
    severity: problem.severity,
    title: problem.title,
    steps: problem.steps,
  }));

const isFault = ({ state }: Finding): boolean => state === 'fault';

const LABELS: Readonly<Record<Verdict, string>> = { well: 'note', degraded: 'WARN', broken: 'WARN' };

function getLabel(finding: Finding): string {
  if (isFault(finding)) return 'FAULT';
  return finding.action ? LABELS[getVerdict([finding])] : 'ok';
}

/** A service's problem looks as it does in `status`. The doctor's own checks form a list of single lines. */
function formatFinding(target: Target, { check, title, detail, action, steps }: Finding): string[] {
  if (!action) return [`${check}: ${detail}`];
  if (steps) return formatProblem(target, { reason: check, title, detail, action, steps });
  return [`${check}: ${detail}`, `-> ${withExecutable(target, action)}`];
}

export interface Diagnosis {
  readonly well: boolean;
  readonly findings: readonly Finding[];
}

/** Builds the doctor's output. Only a fault changes the exit status. */
export function buildReport(target: Target, all: readonly Finding[]): CommandResult<Diagnosis> {
  const faults = new Set(all.filter(isFault).map(({ check }) => check));
  // The service's report would repeat a fault that the doctor has found itself.
  const findings = all.filter(
    (finding) => isFault(finding) || finding.severity === undefined || !faults.has(finding.check),
  );
  const isServiceWell = getVerdict(all) === 'well';
  const lines = findings.flatMap((finding) =>
    formatFinding(target, finding).map((line, i) => (i === 0 ? getLabel(finding) : '').padEnd(7) + line),
  );
  if (!isServiceWell) lines.push('', 'The service is degraded and needs attention.');
  const failure = faults.size > 0 ? new ExitWithStatus(1) : undefined;
  return new CommandResult({ well: isServiceWell && !failure, findings }, lines.join('\n'), failure);
}
