import { type Due } from '@secagg/client';
import { CommandResult, ExitWithStatus } from '../output';
import { formatAction, needsAttention } from '../problems';

/** The result of one check of `secagg doctor`. */
export interface Finding {
  /** A stable code that identifies the problem or the check. */
  readonly check: string;
  readonly state: 'ok' | 'fault';
  readonly detail: string;
  /** The suggested fix. */
  readonly action?: string;
  /** Present if the running service reported the problem. */
  readonly severity?: Due['severity'];
}

export const ok = (check: string, detail: string): Finding => ({ check, state: 'ok', detail });

export const fault = (check: string, detail: string, action: string): Finding => ({
  check,
  state: 'fault',
  detail,
  action,
});

/** A reported problem is not a fault of the setup, because it can be temporary or outlast its cause by some minutes. */
export const toFindings = (problems: readonly Due[]): Finding[] =>
  problems.map((problem) => ({
    ...ok(problem.reason, problem.detail),
    action: formatAction(problem),
    severity: problem.severity,
  }));

/** Omits the reported problems that one of the doctor's own checks has also found. */
const dropRepeats = (findings: readonly Finding[]): Finding[] =>
  findings.filter(
    ({ check, severity }) =>
      severity === undefined || !findings.some((other) => other.state === 'fault' && other.check === check),
  );

function getLabel(finding: Finding): string {
  if (finding.state === 'fault') return 'FAULT';
  if (needsAttention([finding])) return 'WARN';
  return finding.action ? 'note' : 'ok';
}

/** Builds the doctor's output. Only a fault changes the exit status. */
export function buildReport(all: readonly Finding[]): CommandResult {
  const findings = dropRepeats(all);
  const hasFault = findings.some(({ state }) => state === 'fault');
  const isDegraded = needsAttention(all);
  const lines = findings.flatMap((finding) => [
    `${getLabel(finding).padEnd(7)}${finding.check}: ${finding.detail}`,
    ...(finding.action ? [`       -> ${finding.action}`] : []),
  ]);
  if (isDegraded) lines.push('', 'The service is degraded and needs attention.');
  const failure = hasFault ? new ExitWithStatus(1) : undefined;
  return new CommandResult({ well: !hasFault && !isDegraded, findings }, lines.join('\n'), failure);
}
