import { ANSWER, CANCELLATION, CASES, EMPTY_ANSWER, TIMEOUT } from './cases';
import { judgeCase } from './judge-case';
import { chooseGeneralRemedy } from './remedies';
import { type CaseRun } from './run-case';

const failure = { model: 'small', task: 'general', success: false, latency_s: 1 };
const RUN: CaseRun = {
  hasTimedOut: false,
  status: 1,
  durationMs: 3000,
  stderr: '',
  requests: 1,
  hasKeptWaiting: false,
  usesSdk: true,
  spans: 1,
  maxSpansPerTracer: 1,
  tracers: [],
  exports: [],
  calls: [],
  skipped: [],
  rejected: [],
  hasFailureWithoutModel: false,
};
const ANSWERED: CaseRun = { ...RUN, calls: [{ ...failure, success: true }] };
const WITHOUT_MODEL: Partial<CaseRun> = { rejected: ['an error'], hasFailureWithoutModel: true };
const [serverError] = CASES.filter(({ name }) => name === 'status_500');

describe('for a server error', () => {
  it.each<[string, Partial<CaseRun>, string]>([
    ['2 failures', { calls: [failure, failure], tracers: ['a', 'b'] }, 'only one instrumentation'],
    ['2 failures', { calls: [failure, failure], tracers: ['a'] }, 'several spans for one request'],
    ['0 calls (no_model_call)', { skipped: ['no_model_call'] }, "Instrument the provider's SDK"],
    ['0 calls (rejected)', WITHOUT_MODEL, "Instrument the provider's SDK"],
    ['3 failures', { calls: [failure, failure, failure], requests: 3, maxSpansPerTracer: 3 }, 'Each attempt counts'],
    ['0 calls (no span)', { spans: 0 }, 'Flush the exporter'],
    ['0 calls (rejected)', { rejected: ['model is missing'] }, 'model is missing'],
    ['0 calls (client_gone)', { skipped: ['no_model_call', 'client_gone'] }, 'status to ERROR'],
    ['other-model', { calls: [{ ...failure, model: 'other-model' }] }, 'gen_ai.request.model'],
  ])('reports %s as a difference with a remedy', (counted, run, remedy) => {
    const check = judgeCase(serverError, { ...RUN, ...run }, ANSWERED).at(-1);
    expect(check).toMatchObject({ counted, result: 'differs', remedy: expect.stringContaining(remedy) });
  });
});

it.each([{ hasTimedOut: true, requests: 0 }, { hasTimedOut: true, calls: [failure] }, { requests: 0 }])(
  'treats every case as inconclusive with %j',
  (run) => {
    const checks = CASES.flatMap((testCase) => judgeCase(testCase, { ...RUN, ...run }, ANSWERED));
    expect(checks.map(({ result }) => result)).toEqual(CASES.map(() => 'inconclusive'));
  },
);

it.each([
  [0.5, 'differs'],
  [1, 'agrees'],
  [1000, 'differs'],
])('finds that a latency of %d s %s', (latency, result) => {
  const calls = [{ ...failure, success: true, latency_s: latency }];
  expect(judgeCase(ANSWER, { ...RUN, calls }, ANSWERED)[1]).toMatchObject({ check: 'latency', result });
});

it.each([
  ['opentelemetry.instrumentation.genai.openai', /Set OTEL_\w+=SPAN_ONLY\.$/],
  ['@opentelemetry/instrumentation-openai', /0\.25 or later, and set OTEL_\w+_CAPTURE_CONTENT=SPAN_ONLY\.$/],
  ['@mastra/otel-exporter', /enable that\.$/],
])('gives %s its own remedy for an empty answer', (tracer, remedy) => {
  const run = { ...RUN, calls: [{ ...failure, success: true }], tracers: [tracer] };
  expect(judgeCase(EMPTY_ANSWER, run, ANSWERED)[0].remedy).toMatch(remedy);
});

describe('when the provider does not respond', () => {
  it.each<[Partial<CaseRun>, string, string]>([
    [{ skipped: ['client_gone'] }, 'differs', 'the node skips your timeouts'],
    [{ hasKeptWaiting: true, hasTimedOut: true }, 'not_tested', 'CHECK_SOURCE_TIMEOUT_S'],
  ])('judges %j as %s', (run, result, remedy) => {
    const checks = judgeCase(TIMEOUT, { ...RUN, ...run }, ANSWERED);
    expect(checks).toMatchObject([{ result, remedy: expect.stringContaining(remedy) }]);
  });
});

describe('when two tracers report three attempts', () => {
  it.each([
    ["the framework's retries", { calls: 3, spans: 3, spansOfAnswer: 1 }, ['retries']],
    ["unlinked spans around the SDK's retries", { calls: 2, spans: 1, spansOfAnswer: 1 }, ['tracers']],
    ['a tracer that always has two spans', { calls: 2, spans: 2, spansOfAnswer: 2 }, ['tracers']],
    ['unlinked spans of every attempt', { calls: 6, spans: 3, spansOfAnswer: 1 }, ['retries', 'tracers']],
  ])('names the cause for %s', (_, { calls, spans, spansOfAnswer }, causes) => {
    const run = {
      ...RUN,
      requests: 3,
      tracers: ['a', 'b'],
      calls: Array<typeof failure>(calls).fill(failure),
      maxSpansPerTracer: spans,
    };
    const [{ remedy }] = judgeCase(serverError, run, { ...ANSWERED, maxSpansPerTracer: spansOfAnswer });
    expect(remedy?.match(/retries|tracers/g)).toEqual(causes);
  });
});

describe.each<[string, Partial<CaseRun>, RegExp]>([
  ['bypassed', { usesSdk: false }, /^The request bypassed .+ the spans, send plain/],
  ['already instrumented', { tracers: ['openinference.instrumentation.openai'] }, /^If .+ the spans, send plain/],
])("when the provider's SDK is %s", (_, source, general) => {
  const answer = { ...ANSWERED, ...source };

  it.each([{ skipped: ['no_model_call'] }, WITHOUT_MODEL])('does not advise instrumenting it for %j', (run) => {
    const [{ remedy }] = judgeCase(serverError, { ...RUN, ...run }, answer);
    expect(remedy).toContain('gen_ai.request.model');
    expect(remedy).not.toContain('SDK');
  });

  it('advises plain observations instead', () => {
    expect(chooseGeneralRemedy(answer)).toMatch(general);
  });
});

describe('when the check interrupts the command', () => {
  it.each<[string, string, Partial<CaseRun>]>([
    ['0 calls (client_gone)', 'agrees', { skipped: ['client_gone'] }],
    ['1 success', 'differs', ANSWERED],
    ['1 failure', 'differs', { calls: [failure] }],
    ['no span', 'not_tested', { spans: 0 }],
    ['no span', 'not_tested', { skipped: ['no_model_call'] }],
    ['signal ignored', 'not_tested', { ...ANSWERED, hasKeptWaiting: true }],
    ['signal ignored', 'not_tested', { ...ANSWERED, requests: 2 }],
  ])('judges %s as %s', (counted, result, run) => {
    expect(judgeCase(CANCELLATION, { ...RUN, ...run }, ANSWERED)).toMatchObject([{ counted, result }]);
  });
});
