/** Chooses the advice for a call that counts wrongly, from what its spans show. */
import { formatNames } from '@secagg/schema/internal/layout/signal-report';
import { ANSWER, CANCELLATION, type Case, EMPTY_ANSWER, TIMEOUT } from './cases';
import { TIMEOUT_VARIABLE } from './environment';
import { isRecommendedTracer } from './provider-sdk';
import { type CaseRun } from './run-case';

export const USE_TIMEOUT =
  "The command continued to wait for a provider that did not respond. To test this case, set your client's timeout " +
  `to the number of seconds in ${TIMEOUT_VARIABLE}, in the same way as your application sets its timeout.`;

export const HANDLE_INTERRUPTION =
  'The command exported no span of a cancelled call. To test this case, make the script cancel its call on SIGINT, ' +
  'and then flush the exporter. If it does, the instrumentation omits such calls, which is correct.';

export const SDK_BYPASSED =
  'The request bypassed the SDKs of OpenAI and Anthropic, so an instrumentation for those SDKs cannot see it.';

const INSTRUMENT_SDK = "Instrument the provider's SDK, for example with OpenInference's package for that SDK.";

const PYTHON_TRACER = /^opentelemetry\.instrumentation\.(?:genai\.|google_genai$)/;
const DSPY_TRACER = 'openinference.instrumentation.dspy';
const JAVASCRIPT_TRACER = '@opentelemetry/instrumentation-openai';

/** Most traces also have spans that are not model calls, so that reason applies only if there is no other. */
export const findSkipReason = ({ skipped }: CaseRun): string =>
  skipped.find((reason) => reason !== 'no_model_call') ?? 'no_model_call';

const canInstrumentSdk = ({ usesSdk, tracers }: CaseRun): boolean => usesSdk && !tracers.some(isRecommendedTracer);

/** Returns the advice that applies to every difference. */
export function chooseGeneralRemedy(answer: CaseRun): string {
  const alternative = "try another instrumentation for the provider's SDK, such as OpenInference's, or ";
  return (
    (answer.usesSdk ? '' : `${SDK_BYPASSED} `) +
    `If you cannot change the spans, ${canInstrumentSdk(answer) ? alternative : ''}send plain observations to ` +
    'POST /v1/observations. If the spans are correct, save them with --record FILE, and report a bug in Secagg.'
  );
}

/** @param answer the run in which the provider answered */
export function chooseRemedy(testCase: Case, run: CaseRun, answer: CaseRun): string {
  const { calls, rejected, spans } = run;
  if (calls.length > 1 && testCase.expected !== 'skipped') return adviseOnSurplus(run, answer);
  if (calls.length > 0) return adviseOnOutcome(testCase, run);
  if (run.hasFailureWithoutModel)
    return (
      'The span of a failed call names no model, so the node rejects it. ' +
      (canInstrumentSdk(answer) ? INSTRUMENT_SDK : 'Set gen_ai.request.model when the span starts.')
    );
  if (rejected.length > 0) return `Correct the span that the node rejected: ${rejected[0]}.`;
  if (spans === 0)
    return 'Flush the exporter even if the call fails. If the script does, the instrumentation omits such calls.';
  const reason = findSkipReason(run);
  if (reason === 'no_model_call')
    return (
      `No span describes the model call. ${canInstrumentSdk(answer) ? `${INSTRUMENT_SDK} ` : ''}` +
      'If you write your own spans, set gen_ai.operation.name=chat and gen_ai.request.model.'
    );
  if (reason === 'client_gone' && testCase === TIMEOUT)
    return (
      'The span looks like that of a cancelled call, so the node skips your timeouts, and success rates are too ' +
      "high. If you abort the call with a signal, use your library's own timeout setting instead."
    );
  return adviseOnOutcome(testCase, run);
}

/** The answer needed only one request, so its run shows how many spans a tracer exports without retries. */
function adviseOnSurplus(run: CaseRun, answer: CaseRun): string {
  const { calls, requests, tracers, maxSpansPerTracer, usesSdk } = run;
  const duplicates =
    tracers.length > 1
      ? `The tracers ${formatNames(tracers)} each report the call. Use only one instrumentation.`
      : 'The instrumentation exports several spans for one request, and the node cannot link them. Export one span ' +
        'for each model call.';
  if (requests === 1 || maxSpansPerTracer <= Math.max(1, answer.maxSpansPerTracer)) return duplicates;
  const retries =
    'Your framework or script retries the call. Each attempt counts as a call, because it has its own span. ' +
    (usesSdk
      ? "Let the provider's SDK retry instead, so that one span covers all attempts."
      : 'Disable those retries, or export one span for all attempts.');
  return calls.length > Math.min(requests, maxSpansPerTracer) ? `${retries} ${duplicates}` : retries;
}

function adviseOnOutcome(testCase: Case, { calls, tracers }: CaseRun): string {
  if (testCase === ANSWER)
    return 'Read the whole response, and record its finish reason in gen_ai.response.finish_reasons.';
  if (testCase === EMPTY_ANSWER)
    return `The node needs the content to detect an empty answer that has output tokens. ${adviseOnContent(tracers)}`;
  if (testCase === CANCELLATION)
    return (
      'The span does not show that the caller cancelled the call, so cancellations distort success rates. Record ' +
      "the error's class, such as CancelledError or AbortError, in error.type."
    );
  if (testCase.expected === 'skipped' && calls.every(({ success }) => !success))
    return (
      "The span has an error, but not the provider's status, so a caller's mistake counts against the model. Record " +
      'the status in http.response.status_code.'
    );
  return (
    "The span does not show the call's error. Set its status to ERROR if the call or reading its response fails, " +
    'and record any error status of the provider in http.response.status_code.'
  );
}

function adviseOnContent(tracers: readonly string[]): string {
  if (tracers.some((tracer) => PYTHON_TRACER.test(tracer)))
    return 'Set OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT=SPAN_ONLY.';
  if (tracers.includes(JAVASCRIPT_TRACER))
    return `Use ${JAVASCRIPT_TRACER} 0.25 or later, and set OTEL_INSTRUMENTATION_GENAI_CAPTURE_CONTENT=SPAN_ONLY.`;
  return "If your instrumentation can record the answer in the model call's span, enable that.";
}

export function adviseOnTokens({ tracers }: CaseRun): string {
  if (tracers.includes(DSPY_TRACER))
    return (
      "DSPy's span has the counts only in the output of a module's call. Use a module such as dspy.Predict with " +
      'DSPy 3.5, and do not hide or truncate the output.'
    );
  return (
    "Record the provider's counts in gen_ai.usage.input_tokens and gen_ai.usage.output_tokens. OpenAI's chat " +
    'streams include them only if the request sets stream_options.include_usage.'
  );
}
