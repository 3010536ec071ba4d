/** Declares the conditions of the reports that a gateway sends. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { type Distortion, type Rejections } from '@secagg/gateway-formats/daily-rejections';
import { type Losses } from '@secagg/gateway-formats/recent-losses';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';

/** The number of calls that had each name. The names are the sender's text, so they must never be logged. */
type NameCounts = Readonly<Record<string, number>>;

const formatBusiest = (calls: NameCounts): string =>
  formatNames(Object.keys(calls).sort((a, b) => calls[b] - calls[a]));

const CORRECT_REPORTS: Remedy = {
  actor: 'gateway_owner',
  text: "correct the reports; the node's responses to the gateway explain each error",
};
/** Every other cause is the code of a rejection. */
const LOSS_REMEDIES = new Map<string, Remedy>([
  ['stale', { actor: 'gateway_owner', text: "check the sender's clock and its export queue" }],
  ['no_scale', { actor: 'node_owner', text: 'set evaluationScale to the worst and the best score, such as 1..5' }],
  ['reserved_name', { actor: 'gateway_owner', text: 'rename the task that is reserved for shared comparisons' }],
  ['too_large', { actor: 'gateway_owner', text: 'send smaller reports or batches' }],
  ['duplicate', { actor: 'gateway_owner', text: 'give each batch its own Idempotency-Key' }],
]);

const listLossRemedies = ({ causes }: Pick<Losses, 'causes'>): Remedy[] => [
  ...new Set(causes.map((cause) => LOSS_REMEDIES.get(cause) ?? CORRECT_REPORTS)),
];

export const reportsLost = defineCondition<Losses>({
  reason: 'reports_lost',
  title: 'Many reports were lost',
  summary:
    'At least a tenth of the latest 100 reports were rejected, arrived more than a period late, or had an unusable ' +
    'score or a reserved task. The check needs 20 reports within a day. If losses recur, it also covers the last ' +
    'minute.',
  severity: 'due',
  detail: ({ reports, lost, causes }) => `${lost} of the latest ${reports} reports were lost: ${formatNames(causes)}`,
  remedies: listLossRemedies,
});

function describeDistortion({ model, counted, reported }: Distortion): string {
  const [from, to] = [reported, counted].map((rate) => `${(100 * rate).toFixed(1)}%`);
  return `; this changes the success rate of ${model === undefined ? 'all models' : formatNames([model])} from ${from} to ${to}`;
}

export const reportsRejected = defineCondition<Rejections>({
  reason: 'reports_rejected',
  title: 'Reports were rejected',
  summary:
    "The node rejected more than 1% of the last day's reports, or at least five rejections changed a success rate by " +
    'more than half a point. The check needs 20 reports. It clears when the rejections are a day old, or when the ' +
    'node restarts.',
  severity: 'due',
  detail: ({ reports, rejected, causes, distortion }) =>
    `${rejected} of the last day's ${reports} reports were rejected: ${formatNames(causes)}` +
    (distortion ? describeDistortion(distortion) : ''),
  remedies: listLossRemedies,
});

export const scoresUnmatched = defineCondition<{ unmatched: number; scores: number }>({
  reason: 'scores_unmatched',
  title: 'Scores match no request',
  summary: 'At least a tenth of the scores have [found no known request](troubleshooting.md#the-account).',
  severity: 'note',
  detail: ({ unmatched, scores }) =>
    `${unmatched} of the ${scores} scores since the node started have found no known request, so no round counts them`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        "check that each score has its request's id, and arrives within requestWindowHours; on a busy node, it must " +
        'also arrive before maxRememberedRequests later requests, unless its request is in the sample',
    },
  ],
});

export const laterAttempts = defineCondition<{ attempts: number }>({
  reason: 'later_attempts',
  title: 'Retries and fallbacks do not count',
  summary: '[Retries and fallbacks](../design/privacy-analysis.md#retries-and-fallbacks) stayed out of rounds.',
  severity: 'note',
  detail: ({ attempts }) =>
    `since it started, the node has kept ${attempts} ${attempts === 1 ? 'attempt' : 'attempts'} out of rounds, ` +
    'because each call counts once',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        'this is expected for retries and fallbacks; otherwise, check that no caller reuses an x-litellm-call-id, ' +
        'and that only the AI SDK uses the tracer name gen_ai',
    },
  ],
});

export const unverifiedTags = defineCondition<{ calls: number }>({
  reason: 'unverified_marks',
  title: 'Some labels cannot be verified',
  summary: '[Calls with an unverified label](../features/litellm.md#unverified-marks) stayed out of rounds.',
  severity: 'note',
  detail: ({ calls }) =>
    `since it started, the node has kept ${calls} ${calls === 1 ? 'call' : 'calls'} out of rounds because of a ` +
    "comparison's or judge's mark that it cannot verify",
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        'this is expected if `secagg compare`, another node or a hook before version 0.5 uses this gateway; ' +
        "otherwise, search the gateway's log for a caller that imitates the mark",
    },
  ],
});

export const unknownFinishReasons = defineCondition<NameCounts>({
  reason: 'unknown_finish_reasons',
  title: 'Some finish reasons are unknown',
  summary: 'Calls ended with [a reason that the node does not know](outcomes.md#the-definition).',
  severity: 'note',
  detail: (calls) =>
    `the node does not know these finish reasons: ${formatBusiest(calls)}; such a call ` +
    'counts as a success unless its content shows a failure',
  remedies: () => [
    {
      actor: 'node_owner',
      text: 'if one of them means that the call failed, upgrade Secagg or report the reason to its maintainers',
    },
  ],
});

export const unknownErrorTypes = defineCondition<NameCounts>({
  reason: 'unknown_error_types',
  title: 'Some error types are unknown',
  summary: 'Calls failed with [errors that the node cannot classify](outcomes.md#what-the-node-cannot-classify).',
  severity: 'note',
  detail: (calls) =>
    `the node could not classify errors of these types: ${formatBusiest(calls)}; such a call counts as a failure ` +
    'of the model',
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        "if one of them is a caller's mistake or a cancellation, upgrade Secagg or report the type to its " +
        'maintainers',
    },
  ],
});

export const unknownOperations = defineCondition<NameCounts>({
  reason: 'unknown_operations',
  title: 'Unknown operations were skipped',
  summary:
    'The node skipped calls with [an operation that it does not ' + 'know](outcomes.md#what-the-node-cannot-classify).',
  severity: 'note',
  detail: (calls) =>
    'the node skipped calls with these unknown or missing operations, although they have a model and output tokens: ' +
    formatBusiest(calls),
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: "if they generate text, set gen_ai.operation.name to chat, or report the operation to Secagg's maintainers",
    },
  ],
});

export const skippedEvaluations = defineCondition<NameCounts>({
  reason: 'skipped_evaluations',
  title: 'Evaluations were skipped',
  summary:
    'The node skipped [evaluations](connect-your-router.md#evaluations) that are not configured to count as quality.',
  severity: 'note',
  detail: (scores) => `the scores of these evaluations do not count as quality: ${formatBusiest(scores)}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        'if one of them measures quality, set evaluation to its name, and evaluationScale to its worst and best ' +
        'score, such as 1..5',
    },
  ],
});

export const hookOutdated = defineCondition<{ release: string }>({
  reason: 'hook_outdated',
  title: 'The LiteLLM hook is outdated',
  summary: "LiteLLM's hook [lacks a fix for counting or privacy](../features/litellm.md#upgrade-the-hook).",
  severity: 'due',
  detail: ({ release }) => `a LiteLLM proxy uses a hook from before Secagg ${release}, which can count calls wrongly`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        "replace the hook in the directory of each proxy's config.yaml, and restart the proxy; the problem clears " +
        "10 minutes after the earlier hook's last report if a current hook has reported since then, and otherwise " +
        'after a day',
      command: ['litellm', 'init', '--force'],
    },
  ],
});

const sumCalls = (calls: NameCounts): number => Object.values(calls).reduce((sum, count) => sum + count, 0);

const REPLACE_TRACER: Remedy = {
  actor: 'gateway_owner',
  text:
    "replace these spans with those of an instrumentation for the provider's SDK, or with plain observations; the " +
    'problem then clears after a day, or when the node restarts',
};

export const failuresWithoutModel = defineCondition<NameCounts>({
  reason: 'failures_without_model',
  title: 'Failed calls name no model',
  summary: 'At least 20 spans of [failed calls named no model](sources.md#problems-of-a-tracer).',
  severity: 'due',
  detail: (calls) =>
    `success rates are too high, because the node rejected ${sumCalls(calls)} failed calls whose spans name no ` +
    `model; they came from ${formatBusiest(calls)}`,
  remedies: () => [REPLACE_TRACER],
});

export const failuresUnattributed = defineCondition<NameCounts>({
  reason: 'failures_unattributed',
  title: 'Failures count under another name',
  summary: 'At least 20 failures count under [a name that has no successes](outcomes.md#the-model-of-a-call).',
  severity: 'due',
  detail: (calls) =>
    `success rates may be too high, because ${sumCalls(calls)} failed calls count under ${formatBusiest(calls)}, ` +
    'whereas the successes from the same group or tracer count under other names',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        "report LiteLLM's calls with the hook, or set gen_ai.request.model in every span; the problem then clears " +
        'after a day, or when the node restarts',
    },
  ],
});

export const spansEndEarly = defineCondition<NameCounts>({
  reason: 'spans_end_early',
  title: 'Spans end before their calls',
  summary: 'Spans [ended before their calls](sources.md#problems-of-a-tracer), which have no latency.',
  severity: 'note',
  detail: (calls) =>
    `${sumCalls(calls)} of the spans from ${formatBusiest(calls)} ended before the call did; such a call counts ` +
    'with its outcome, but without a latency or a speed',
  remedies: () => [REPLACE_TRACER],
});

export const spansWithoutResponse = defineCondition<NameCounts>({
  reason: 'spans_without_response',
  title: 'Spans show no response',
  summary: 'At least 20 spans of a tracer [showed no response](sources.md#problems-of-a-tracer), and none succeeded.',
  severity: 'due',
  detail: (calls) =>
    `answers or timeouts may be lost, because the node skipped ${sumCalls(calls)} spans without a response as cancelled calls, ` +
    `and has no recent success from ${formatBusiest(calls)}`,
  remedies: () => [REPLACE_TRACER],
});

export const spansStartLate = defineCondition<NameCounts>({
  reason: 'spans_start_late',
  title: 'The spans of streams start late',
  summary: 'The spans of streams [omit the wait for the response](sources.md#problems-of-a-tracer).',
  severity: 'due',
  detail: (calls) =>
    `latencies are too low and speeds too high, because ${sumCalls(calls)} of the streams from ` +
    `${formatBusiest(calls)} were timed only from the start of the response`,
  remedies: () => [REPLACE_TRACER],
});

export const spansLookCancelled = defineCondition<NameCounts>({
  reason: 'spans_look_cancelled',
  title: 'Spans look like cancelled calls',
  summary: 'At least 20 spans of a tracer [were skipped as cancelled calls](sources.md#problems-of-a-tracer).',
  severity: 'note',
  detail: (calls) =>
    `the node skipped ${sumCalls(calls)} spans from ${formatBusiest(calls)} as cancelled calls, because they show ` +
    'neither a complete response nor an error; if they are timeouts or broken streams, success rates are too high',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'this is expected if callers cancel calls; otherwise, check how a timeout counts',
      command: ['check-source', '--', 'COMMAND'],
    },
  ],
});

export const spansAllSkipped = defineCondition<{ reasons: NameCounts; isDue: boolean }>({
  reason: 'spans_all_skipped',
  title: 'No span has counted',
  summary:
    'Spans arrive, but [none has counted](sources.md#problems-of-a-tracer). This is a note below 20 spans, or if ' +
    'the node has received another report of a call within a day.',
  severity: ({ isDue }) => (isDue ? 'due' : 'note'),
  detail: ({ reasons }) =>
    `spans arrive, but none has counted as a call; the node skipped ${sumCalls(reasons)} as ${formatBusiest(reasons)}`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: "if the application has called a model, instrument the provider's SDK, and check its spans",
      command: ['check-source', '--', 'COMMAND'],
    },
  ],
});

export const untestedTracers = defineCondition<NameCounts>({
  reason: 'untested_tracers',
  title: 'A tracer is untested',
  summary: "At least 20 calls came from a tracer that [Secagg's tests do not cover](sources.md#problems-of-a-tracer).",
  severity: 'note',
  detail: (calls) =>
    `Secagg's tests do not cover these tracers, so their calls may count wrongly: ${formatBusiest(calls)}`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'check how they count, with a script that makes one model call',
      command: ['check-source', '--', 'COMMAND'],
    },
  ],
});

export const implausibleValues = defineCondition<string>({
  reason: 'implausible_values',
  title: 'Values may have the wrong unit',
  summary: 'Values exceed their bounds, and probably have the wrong unit.',
  severity: 'due',
  detail: (detail) => detail,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'check the values that the gateway reports, and the prices that it computes costs from',
    },
  ],
});

export const meanClipped = defineCondition<string>({
  reason: 'mean_clipped',
  title: 'A bound lowers your mean',
  summary:
    "The fleet's bound lowers this node's mean latency or cost by more than 5%, over about the last 2,000 " +
    'requests of a model–task pair.',
  severity: 'due',
  detail: (detail) => detail,
  remedies: () => [{ actor: 'operator', text: 'raise the bound if the values are correct' }],
});
