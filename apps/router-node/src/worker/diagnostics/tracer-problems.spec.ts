import { DAY_MS } from '@secagg/schema/internal/time-units';
import { TracerProblems } from './tracer-problems';

const observation = { model: 'm', task: 'general', success: true, latency_s: 1 };
let problems: TracerProblems;
beforeEach(() => (problems = new TracerProblems()));

function addUntested(tracer: string | undefined, calls = 20): void {
  for (let i = 0; i < calls; i++)
    problems.addCall({ kind: 'observation', observation, tracer, hasUntestedTracer: true }, 0);
}

it.each([
  ['my_app.llm', 'my_app.llm'],
  ['@traceloop/instrumentation-openai', '@traceloop/instrumentation-openai'],
  ['Jane Doe is ill', '(other)'],
  ['jane@example.com', '(other)'],
  ['https://example.com/tracer', '(other)'],
  ['sk-secret-key', '(other)'],
  ['key-4f9a0c77d2', '(other)'],
  ['a'.repeat(101), '(other)'],
  [undefined, '(none)'],
])('shows the tracer %s as %s', (tracer, shown) => {
  addUntested(tracer);
  expect(problems.check(0)[0].detail.split(': ')[1]).toBe(`"${shown}"`);
});

it('combines the tracers after the first 20', () => {
  for (let i = 0; i < 40; i++) addUntested(`tracer${i}`, 1);
  expect(problems.check(0)[0].detail).toMatch(/: "\(other\)"$/);
});

it('clears a problem a day after its last span', () => {
  for (let i = 0; i < 20; i++) problems.addFailureWithoutModel('tracer', 0);
  expect(problems.check(DAY_MS - 1)).toHaveLength(1);
  expect(problems.check(DAY_MS)).toEqual([]);
});

describe('when 20 spans of a tracer show no response', () => {
  const addCall = (tracer: string, success: boolean) =>
    problems.addCallSpan({ kind: 'observation', observation: { ...observation, success }, tracer }, 0);
  const addUnanswered = (atMs: number) => {
    for (let i = 0; i < 20; i++) problems.addUnansweredCall('tracer', atMs);
  };
  beforeEach(() => addUnanswered(0));

  it("reports a problem despite failures and other tracers' successes", () => {
    addCall('tracer', false);
    addCall('other', true);
    expect(problems.check(0)).toMatchObject([{ reason: 'spans_without_response' }]);
  });

  it('shows only a note for a day after a success', () => {
    addCall('tracer', true);
    addUnanswered(DAY_MS - 1);
    expect(problems.check(DAY_MS)).toMatchObject([{ reason: 'spans_look_cancelled', severity: 'note' }]);
    addUnanswered(DAY_MS);
    expect(problems.check(DAY_MS)).toMatchObject([{ reason: 'spans_without_response' }]);
  });
});

it('does not count the calls of a failed transaction', () => {
  addUntested('tracer', 19);
  const restore = problems.save();
  addUntested('tracer', 1);
  restore();
  expect(problems.check(0)).toEqual([]);
});
