/** Compares how the node counted one run with the definition. */
import { DEFAULT_TOKENS } from '@secagg/mock-services/provider-formats';
import { type RewardObservation } from '@secagg/schema';
import { countOutputTokens } from '@secagg/schema/internal/signal/token-counts';
import { ANSWER, ANSWER_MS, CANCELLATION, type Case } from './cases';
import { adviseOnTokens, chooseRemedy, findSkipReason, HANDLE_INTERRUPTION, USE_TIMEOUT } from './remedies';
import { type CaseRun } from './run-case';

/** One row of the table. */
export interface Check {
  readonly check: 'outcome' | 'latency' | 'tokens' | 'model';
  readonly expected: string;
  readonly counted: string;
  readonly result: 'agrees' | 'differs' | 'inconclusive' | 'not_tested';
  readonly remedy?: string;
}

/** Allows for coarse timers and clocks. */
const TOLERANCE_MS = 50;

export const RAISE_TIME_LIMIT = 'Make the script exit after its call, reduce its retries, or raise --timeout-s.';

/** @param answer the run in which the provider answered */
export function judgeCase(testCase: Case, run: CaseRun, answer: CaseRun): Check[] {
  const outcome = checkOutcome(testCase, run, answer);
  if (outcome.result !== 'agrees' || run.calls.length === 0) return [outcome];
  const [call] = run.calls;
  if (testCase === ANSWER) return [outcome, checkLatency(call, run), checkTokens(call, run)];
  const answerModel = answer.calls.at(0)?.model;
  if (answerModel === undefined || call.model === answerModel) return [outcome];
  const remedy = 'Failures count under another model than answers. Set gen_ai.request.model when the span starts.';
  return [outcome, { check: 'model', expected: answerModel, counted: call.model, ...decide(false, remedy) }];
}

const decide = (agrees: boolean, remedy: string): Pick<Check, 'result' | 'remedy'> =>
  agrees ? { result: 'agrees' } : { result: 'differs', remedy };

function checkOutcome(testCase: Case, run: CaseRun, answer: CaseRun): Check {
  const isSkipped = testCase.expected === 'skipped';
  const row = { check: 'outcome', expected: isSkipped ? '0 calls' : `1 ${testCase.expected}` } as const;
  const obstacle = testCase === CANCELLATION ? explainUntestedCancellation(run) : undefined;
  if (obstacle) return { ...row, counted: obstacle, result: 'not_tested', remedy: HANDLE_INTERRUPTION };
  if (run.hasKeptWaiting) return { ...row, counted: 'timeout ignored', result: 'not_tested', remedy: USE_TIMEOUT };
  if (run.hasTimedOut)
    return { ...row, counted: 'time limit reached', result: 'inconclusive', remedy: RAISE_TIME_LIMIT };
  if (run.requests === 0) {
    const remedy = 'The command did not call the mock provider in this run. Disable any cache of responses.';
    return { ...row, counted: 'no request', result: 'inconclusive', remedy };
  }
  const counted = describeCalls(run);
  const agrees = isSkipped ? run.calls.length === 0 : counted === row.expected;
  return { ...row, counted, ...decide(agrees, chooseRemedy(testCase, run, answer)) };
}

/** A command that the signal kills exports no span of its call, which reveals nothing about a real cancellation. */
function explainUntestedCancellation(run: CaseRun): string | undefined {
  if (run.hasKeptWaiting || run.requests > 1) return 'signal ignored';
  const hasSpan = run.calls.length > 0 || run.rejected.length > 0 || findSkipReason(run) !== 'no_model_call';
  return hasSpan || run.requests === 0 ? undefined : 'no span';
}

function describeCalls(run: CaseRun): string {
  const { calls, rejected, spans } = run;
  if (calls.length === 0) {
    if (rejected.length > 0) return '0 calls (rejected)';
    return `0 calls (${spans === 0 ? 'no span' : findSkipReason(run)})`;
  }
  const successes = calls.filter(({ success }) => success).length;
  const failures = calls.length - successes;
  return [
    ...(successes > 0 ? [`${successes} ${successes === 1 ? 'success' : 'successes'}`] : []),
    ...(failures > 0 ? [`${failures} ${failures === 1 ? 'failure' : 'failures'}`] : []),
  ].join(', ');
}

/** A span may include the client's own work, so only the duration of the whole command is an upper bound. */
function checkLatency({ latency_s: latencyS }: RewardObservation, { durationMs }: CaseRun): Check {
  const latencyMs = (latencyS ?? NaN) * 1000;
  const format = (ms: number): string => (ms / 1000).toFixed(2);
  return {
    check: 'latency',
    expected: `${format(ANSWER_MS)} to ${format(Math.max(ANSWER_MS, durationMs))} s`,
    counted: latencyS === undefined ? 'none' : `${format(latencyMs)} s`,
    ...decide(
      latencyMs >= ANSWER_MS - TOLERANCE_MS && latencyMs <= durationMs + TOLERANCE_MS,
      'Start the span before the request, and end it after the last part of the response.',
    ),
  };
}

function checkTokens(call: RewardObservation, run: CaseRun): Check {
  const format = (total: number, output?: number): string => `${total} (${output || 'no'} output)`;
  const expected = format(DEFAULT_TOKENS.input + DEFAULT_TOKENS.output, DEFAULT_TOKENS.output);
  const counted = call.tokens ? format(call.tokens, countOutputTokens(call)) : 'none';
  return { check: 'tokens', expected, counted, ...decide(counted === expected, adviseOnTokens(run)) };
}
