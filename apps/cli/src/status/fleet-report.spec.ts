import { reportParent } from './fleet-report';

describe('the status of a parent', () => {
  const cohorts = [{ fleet: 'east', cluster: 'c', round: null, taken_at: null, problem: null }];

  it('is well without failing tasks', () => {
    expect(reportParent({ cohorts, failing_tasks: [] }).json).toEqual({ state: 'well', cohorts, failing_tasks: [] });
  });

  it('is degraded by a failing task, and names its remedy', () => {
    const task = { reason: 'task_failing', detail: 'retention fails', action: 'check the disk' };
    const { text, failure } = reportParent({ cohorts, failing_tasks: [task] });
    expect(text).toMatch(/degraded[^]*task_failing: retention fails\n {2}-> check the disk/);
    expect(failure).toBeDefined();
  });
});
