import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { type GenAiSettings } from '@secagg/gateway-formats/otlp/gen-ai';
import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { formatSettings } from '@secagg/gateway-formats/settings';
import { MAPPERS } from '@secagg/gateway-formats/sources';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { SplitOutcomes } from './split-outcomes';

type CreateRow = (name: string, success: boolean) => ReportedRow;

const fromGroup: CreateRow = (servedModel, success) => ({
  kind: 'observation',
  observation: { model: 'auto', task: 'general', success, latency_s: 1 },
  servedModel,
  lacksRequestedModel: servedModel === 'auto' || undefined,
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

describe("with LiteLLM's own fields", () => {
  const settings = { names: createNames(createAliases(NO_ALIASES), z.object(formatSettings).parse({}), () => false) };
  const hook = (model: string) => ({ secagg: {}, deployment_model: model });
  const hidden = (model: string) => ({ model, hidden_params: { litellm_model_name: model } });
  const azure = { model: 'gpt-4o', custom_llm_provider: 'azure' };

  it.each<[string, object[], object, number]>([
    ['reports failures that name only the group', [{ model: 'claude' }], { model: 'gpt-4o' }, 1],
    ['reports failures that name no model', [{ model: 'claude' }], { model: '' }, 1],
    ["reports the hook's failures without a deployment", [hook('claude')], { secagg: {} }, 1],
    ['ignores a client that never names a deployment', [hook('claude'), { secagg: {} }], { secagg: {} }, 0],
    ["ignores the hook's outage of a deployment with the group's name", [hook('claude')], hook('gpt-4o'), 0],
    ["ignores the log's outage of a deployment with the group's name", [hidden('claude')], hidden('gpt-4o'), 0],
    ['ignores the outage of a deployment on Azure', [{ model: 'claude' }], azure, 0],
  ])('%s', (_, answers, failure, problems) => {
    const outcomes = new SplitOutcomes();
    const add = (status: string, fields: object): void => {
      const payload = { model_group: 'gpt-4o', startTime: 1.8e9, endTime: 1.8e9, status, ...fields };
      outcomes.add(MAPPERS.litellm(payload, settings as GenAiSettings) as ReportedRow, 0);
    };
    for (const answer of answers) add('success', answer);
    for (let i = 0; i < 20; i++) add('failure', failure);
    expect(outcomes.check(0)).toHaveLength(problems);
  });
});

it('still reports a group after 100 others have been seen', () => {
  const outcomes = new SplitOutcomes();
  for (let i = 0; i < 100; i++) {
    const row = fromGroup('gpt-4o', true);
    outcomes.add({ ...row, observation: { ...row.observation, model: `group-${i}` } }, 0);
  }
  outcomes.add(fromGroup('gpt-4o', true), DAY_MS);
  for (let i = 0; i < 20; i++) outcomes.add(fromGroup('auto', false), DAY_MS);
  expect(outcomes.check(DAY_MS)).toHaveLength(1);
});
