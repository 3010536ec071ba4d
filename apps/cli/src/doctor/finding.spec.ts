import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { findTarget } from '../../test/support/find-target';
import { buildReport, toReportedFindings } from './finding';

const reportProblem = (reason: string) => {
  const problem: Due = {
    reason,
    severity: 'due',
    detail: 'the cause',
    action: 'the fix',
    command: null,
    cluster: null,
  };
  return buildReport(findTarget(), toReportedFindings([problem]));
};

describe('when the service reports a problem', () => {
  it.each(['writes_failing', 'store_unwritable'])('fails on %s', (reason) => {
    const { text, failure } = reportProblem(reason);
    expect(text).toContain(`FAULT  ${reason}: the cause`);
    expect(failure).toMatchObject({ status: 1 });
  });

  it('only warns about any other problem', () => {
    const { text, failure } = reportProblem('certificate_ends');
    expect(text).toContain('WARN   certificate_ends: the cause');
    expect(failure).toBeUndefined();
  });
});
