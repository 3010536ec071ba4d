import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { DAY_MS } from '@secagg/schema/internal';
import { SplitOutcomes } from './split-outcomes';

type CreateRow = (name: string, success: boolean) => ReportedRow;

const fromGroup: CreateRow = (servedModel, success) => ({
  kind: 'observation',
  observation: { model: 'auto', task: 'general', success, latency_s: 1 },
  servedModel,
});
const fromStatingTracer: CreateRow = (model, success) => ({
  kind: 'observation',
  observation: { model, task: 'general', success, latency_s: 1 },
  servedModel: model,
  tracer: 'langfuse-sdk',
  hasUntestedTracer: false,
});
const fromTracer: CreateRow = (model, success) => ({ ...fromStatingTracer(model, success), lacksRequestedModel: true });

function record(create: CreateRow, answered: readonly string[], failed: string, failures = 20): SplitOutcomes {
  const outcomes = new SplitOutcomes();
  for (const name of answered) outcomes.add(create(name, true), 0);
  for (let i = 0; i < failures; i++) outcomes.add(create(failed, false), 0);
  return outcomes;
}

describe.each([
  ['a LiteLLM group', fromGroup],
  ['a tracer without the requested model', fromTracer],
])('with %s', (_, create) => {
  it('reports 20 failures under a name without successes for a day', () => {
    const outcomes = record(create, ['gpt-4o'], 'auto');
    const detail: unknown = expect.stringContaining('20 failed calls count under "auto"');
    expect(outcomes.check(DAY_MS - 1)).toMatchObject([{ reason: 'failures_unattributed', severity: 'due', detail }]);
    expect(outcomes.check(DAY_MS)).toEqual([]);
  });

  it.each<[string, string[], number]>([
    ['19 failures', ['gpt-4o'], 19],
    ['a name that also has a success', ['gpt-4o', 'auto'], 20],
    ['successes under another spelling', ['openai/auto-2026-08-06'], 20],
    ['failures without any success', [], 20],
  ])('ignores %s', (_name, answered, failures) => {
    expect(record(create, answered, 'auto', failures).check(0)).toEqual([]);
  });
});

it.each([
  ['a deployment', fromGroup],
  ['a requested model', fromStatingTracer],
])('ignores the outage of %s', (_, create) => {
  expect(record(create, ['gpt-4o'], 'gpt-4o-mini').check(0)).toEqual([]);
});

describe('when the failures have another spelling than the successes', () => {
  const [NAME, OLD, NEW] = ['gpt-4o', 'gpt-4o-2024-08-06', 'gpt-4o-2024-11-20'];

  it.each<[string[], number]>([
    [[NAME], 0],
    [[NEW], 0],
    [['another-model'], 0],
    [[NAME, NEW], 1],
    [[OLD, NEW], 1],
    [[OLD], 1],
  ])('follows the matching of a fleet that lists %j', (models, problems) => {
    const matcher = new PairMatcher({ models, tasks: ['general'] });
    expect(record(fromTracer, [NEW], NAME).check(0, matcher)).toHaveLength(problems);
  });
});
