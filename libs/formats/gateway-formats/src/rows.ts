/** Defines the common row types that every ingest format is mapped to. */
import { type RewardObservation, SecaggError } from '@secagg/schema';
import { describeFirstIssue, missingFieldMessage, withoutNulls } from '@secagg/schema/internal/input';
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import * as z from 'zod';
import { type TaskOrigin } from './names';
import { type Link, type RequestIds } from './request-ids';

/** The maximum number of observations in one request to `/v1/observations`. */
export const MAX_BATCH = 10_000;

export type OptionalValue = 'quality' | 'cost_usd' | 'tokens';

/** Links a report to the retries and fallbacks of its call. */
export interface CallAttempt extends CallTimes {
  /** The same for all attempts. A caller of LiteLLM can choose it. */
  readonly callId: string;
  /** The trace of a span from LiteLLM. A caller can choose it too. */
  readonly trace?: string | undefined;
  /** How the attempt ended. Present if consecutive calls share `callId`, so that only their order separates them. */
  readonly sequence?: 'error' | 'answer';
  /** True if the report states that it is a retry or a fallback. It is then excluded without a link to its call. */
  readonly isRetry?: boolean;
}

/** A span's position in its trace and in time. */
export interface SpanPlace extends CallTimes {
  readonly trace: string;
  readonly span: string;
  readonly parent: string | undefined;
}

/** Classifies how a call ended, according to a span that is not skipped. The values are part of stored names. */
export type SpanEvidence =
  // A success with a finish reason.
  | 'answer'
  // A success with an output, but without a finish reason.
  | 'output'
  | 'assumed_success'
  | 'timeout'
  // A server error, a rate limit, a broken connection or stream, or an unusable answer with a finish reason.
  | 'model_failure'
  | 'unexplained_failure';

export interface ReportedRow {
  readonly kind: 'observation';
  readonly observation: RewardObservation;
  /** The model behind the observation's label. Only rounds with signed pairs use it. */
  readonly servedModel?: string | undefined;
  /** The model that a span's answer names. Only a warning uses it, because a failed call has none. */
  readonly answeringModel?: string | undefined;
  /** True if a span's only name may follow the response, or a LiteLLM row lacks its deployment. Only a warning uses it. */
  readonly lacksRequestedModel?: true | undefined;
  /** Identifies the request. Without ids, the node cannot detect duplicates. */
  readonly ids?: RequestIds;
  readonly attempt?: CallAttempt;
  /** True if the caller's SDK has marked the call as its own retry. The call then enters no round. */
  readonly isClientRetry?: boolean;
  /** True if the call comes from an exported log, and not from a connected gateway. */
  readonly isExported?: true;
  /** Decides between this span and a child span of the same call (nested-spans.ts). */
  readonly nesting?: { readonly place: SpanPlace; readonly evidence: SpanEvidence };
  /** When the call ended, by the sender's clock. A plain observation has no such time. */
  readonly endedAtMs?: number;
  /** Links the reports of one gateway key, or of the user or team of a login without a key. All sources agree on it. */
  readonly keyHash?: string;
  /** The values that were reported but unusable. */
  readonly dropped?: readonly OptionalValue[];
  /** The finish reasons that the node does not know. Only the status uses them. */
  readonly unknownReasons?: readonly string[] | undefined;
  /** The type of an error that the node could not classify. Only the status uses it. */
  readonly unknownErrorType?: string | undefined;
  /** The names of the span's evaluations that do not count as quality. Only the status uses them. */
  readonly skippedEvaluations?: readonly string[] | undefined;
  /** The name of a span's instrumentation scope, as the sender wrote it. Only the status uses it. */
  readonly tracer?: string | undefined;
  /** True if Secagg's tests neither run nor replay the span's instrumentation. Undefined unless the report is a span. */
  readonly hasUntestedTracer?: boolean;
  /** True if the span ended before its call did. The observation then has no latency. */
  readonly hasUnknownLatency?: boolean;
  /** True if the observation's latency omits the wait for the start of the response. */
  readonly hasPartialLatency?: boolean;
  readonly taskOrigin?: TaskOrigin;
  /** True if only the tag of a comparison or a judge, which a caller can imitate, keeps the call out of rounds. */
  readonly hasUnverifiedTag?: boolean;
  readonly call?: ReportedUsage;
}

export interface ReportedUsage {
  /** The login that made the call. */
  readonly caller?: string | undefined;
  /** The counts are 0 if unknown. Rounds use only the output tokens. */
  readonly usage?: TokenUsage | undefined;
  /** True if the output is the sum of several answers, which the model generated in parallel. */
  readonly hasSeveralChoices?: boolean;
}

/** A quality score that was reported separately from its request. */
export interface ScoreRow {
  readonly kind: 'score';
  readonly request: readonly string[];
  /** In [0, 1]. */
  readonly quality: number;
}

/** The reasons why a valid row is not counted. */
export const SKIP_REASONS = [
  'cache_hit',
  'call_type',
  // The caller or the owner's account, not the model, caused the failure.
  'caller_failure',
  'client_gone',
  // The node made the call to compare two models.
  'comparison_call',
  'duplicate',
  'health_check',
  // The LiteLLM hook made the call to grade an answer.
  'judge_call',
  // The request failed before it reached a model.
  'never_sent',
  'no_model_call',
  'no_scale',
  'no_score',
  'other_evaluation',
  'rate_limit',
  'request_taken',
  // Only shared comparisons may use the task.
  'reserved_name',
  // Only the retry of a batch that an earlier release has stored can have this reason.
  'unlisted',
  // LiteLLM does not report both the answers and the errors of the call's route.
  'unsupported_route',
] as const;
export type SkipReason = (typeof SKIP_REASONS)[number];

export interface SkippedRow {
  readonly kind: 'skip';
  readonly reason: SkipReason;
  /** Present if the reason also applies to the call's earlier attempts, which were reported without a cause. */
  readonly withdraws?: CallAttempt;
  /** Present for the span of a model call that has a parent. */
  readonly place?: SpanPlace | undefined;
  /** The span's tracer, if a missing response is the only sign of a cancellation. Only the status uses it. */
  readonly unansweredTracer?: string | undefined;
  /** The operation of a call that has a model and output tokens, if the node does not know it. */
  readonly unknownOperation?: string | undefined;
  /** The name of an evaluation that does not count as quality. Only the status uses it. */
  readonly skippedEvaluations?: readonly string[] | undefined;
}

export type Row = IncomingRow | SkippedRow;

export type IncomingRow = ReportedRow | ScoreRow;

/** `taken`: a round has claimed the scored request. */
export type RowOutcome = 'accepted' | 'duplicate' | 'taken' | 'reserved_name';

/** The schema of a score that the gateway reports separately. */
export const reportedScore = z.strictObject({
  /** The `id` of an observation, LiteLLM's call id, or a response id. */
  id: z.string(missingFieldMessage).min(1).max(1024),
  quality: z.number(missingFieldMessage).min(0).max(1),
});

type ScoreResult =
  | { readonly value: z.output<typeof reportedScore>; readonly issues?: undefined }
  | { readonly issues: readonly z.core.$ZodIssue[] };

export function mapScore(value: unknown): Row {
  // For an invalid score, `safeParse` would be five times slower. The schema has no asynchronous checks.
  const result = reportedScore['~standard'].validate(withoutNulls(value)) as ScoreResult;
  if (result.issues) {
    const { path, message } = describeFirstIssue(result);
    throw new SecaggError('invalid', `score ${path}: ${message}`, { path });
  }
  const { id, quality } = result.value;
  return { kind: 'score', request: scoredRequest({ response: id }), quality: quality + 0 };
}

export type SpanId = readonly [trace: string, span: string];

/** The start and end of a call, in seconds since the Unix epoch. */
export interface CallTimes {
  readonly start: number;
  readonly end: number;
}

const plain = (id: string): string => `id:${id}`;
const litellm = (id: string): string => `litellm:${id}`;
const span = (traceId: string, spanId: string): string => `span:${traceId}/${spanId}`;
const response = (id: string): string => `response:${id}`;

/** Builds the names for an `id` that the gateway guarantees to be unique, so they need no timestamp. */
export const idsOfPlain = (id: string): RequestIds => ({ own: plain(id), others: [], scoredAs: [response(id)] });

/**
 * Returns true if LiteLLM has reported the call id in place of a response id, as it does for an error.
 * @param callId undefined in old versions of LiteLLM, which have no separate field for it
 */
export const isCallId = (id: string | undefined, callId: string | undefined, hasError: boolean): boolean =>
  callId === undefined ? hasError : id === callId;

/** A caller can choose its call id, so that id must link only the reports of the same caller. */
const qualify = (id: string, owner: string | undefined): string =>
  owner === undefined ? id : JSON.stringify([owner, id]);

/**
 * @param callId the value of the `x-litellm-call-id` response header
 * @param returnedIds the response ids that the caller received
 * @param owner the caller, if `id` is a call id
 */
export function idsOfLitellm(
  id: string,
  times: CallTimes,
  callId = id,
  returnedIds: readonly string[] = [],
  owner?: string,
): RequestIds {
  const names = [...new Set([id, callId, ...returnedIds])];
  const shared = qualify(id, owner);
  return {
    own: at(litellm(id), times),
    others: names.map(litellm),
    scoredAs: names.map(response),
    links: [
      exactLink(at(litellm(id), times), at(`traced:${id}`, times)),
      responseLink(`callback:${shared}`, `traced:${shared}`, id, times),
    ],
  };
}

interface SpanIds {
  readonly trace: string;
  readonly span: string;
  readonly parent?: string | undefined;
  readonly response?: string | undefined;
  /** The id under which LiteLLM logs the attempt. The default is `response`, which the span of an error can lack. */
  readonly loggedAs?: string | undefined;
  /** The caller, if `response` or `loggedAs` is a call id. */
  readonly owner?: string | undefined;
}

/** Two spans are one call if one is the parent of the other and they end together, or if they share a response id. */
export function idsOfSpan(ids: SpanIds, times: CallTimes): RequestIds {
  const { trace, span: id, parent, response: responseId, loggedAs = responseId, owner } = ids;
  return {
    own: at(span(trace, id), times),
    others: [span(trace, id), ...(responseId === undefined ? [] : [response(responseId)])],
    scoredAs: [],
    links: [
      linkToChild(trace, id, times),
      ...(parent === undefined ? [] : [linkToParent(trace, parent, times)]),
      ...(responseId === undefined ? [] : linkToSpans(trace, responseId, owner, times)),
      ...(loggedAs === undefined ? [] : linkToLog(loggedAs, owner, times)),
    ],
  };
}

export const linkToChild = (trace: string, id: string, times: CallTimes): Link =>
  timedLink(`outer:${trace}/${id}`, `inner:${trace}/${id}`, times);

export const linkToParent = (trace: string, parent: string | undefined, times: CallTimes): Link =>
  timedLink(`inner:${trace}/${parent}`, `outer:${trace}/${parent}`, times);

function linkToSpans(trace: string, id: string, owner: string | undefined, times: CallTimes): Link[] {
  const shared = qualify(id, owner);
  const inTrace = `traced:${trace}/${shared}`;
  // An application and its gateway are in different traces if the trace context is not propagated.
  const acrossTraces =
    id.length < UNIQUE_LENGTH ? [] : [groupLink(timedLink(`spans:${shared}`, `spans:${shared}`, times))];
  return [groupLink(responseLink(inTrace, inTrace, id, times)), ...acrossTraces];
}

function linkToLog(id: string, owner: string | undefined, times: CallTimes): Link[] {
  const shared = qualify(id, owner);
  return [
    exactLink(at(`traced:${id}`, times), at(litellm(id), times)),
    responseLink(`traced:${shared}`, `callback:${shared}`, id, times),
  ];
}

/** Returns the names that a score may refer to. If none is known yet, the score waits under the first. */
export function scoredRequest({ response: id, span: of }: { response?: string; span?: SpanId }): readonly string[] {
  return [...(id === undefined ? [] : [response(id), plain(id), litellm(id)]), ...(of ? [span(...of)] : [])];
}

/** Returns true for every name that {@link scoredRequest} can return. */
export const isScoreName = (name: string): boolean => /^(?:response|id|litellm|span):/.test(name);

/** Appends the start time in microseconds, because a nanosecond timestamp stored as a double is no more precise. */
const at = (name: string, { start }: CallTimes): string => `${name}@${Math.round(start * 1e6)}`;

/** Reports of one call end within a second of each other, even if they started at different times. */
const BUCKET_S = 2;
export const ending = (name: string, { end }: CallTimes): string => `${name}~${Math.round(end / BUCKET_S)}`;
export function endingNear(name: string, { end }: CallTimes): string[] {
  const before = Math.floor(end / BUCKET_S);
  const after = Math.ceil(end / BUCKET_S);
  return before === after ? [`${name}~${before}`] : [`${name}~${before}`, `${name}~${after}`];
}

/** Extends {@link endingNear} to the reports that ended near any of those reports. */
export const endingAround = (name: string, { end }: CallTimes): string[] =>
  [-1, 0, 1, 2].map((offset) => `${name}~${Math.floor(end / BUCKET_S) + offset}`);

const plainLink = (name: string, partner: string): Link => ({
  name,
  rivals: [name],
  partners: [partner],
  hasOneId: true,
});

/** LiteLLM gives its callback and its span the same start time, which separates calls that share a response id. */
const exactLink = (name: string, partner: string): Link => ({
  name,
  rivals: [name],
  partners: [partner],
  hasOneId: true,
  isExact: true,
});

/**
 * Links any number of spans that share a response. This is safe, because removing one span does not split the group.
 */
const groupLink = ({ name, partners, hasOneId }: Link): Link => ({
  name,
  rivals: [],
  partners,
  hasOneId,
  isPreferred: true,
});

const timedLink = (name: string, partner: string, times: CallTimes): Link => ({
  name: ending(name, times),
  rivals: endingNear(name, times),
  partners: endingNear(partner, times),
  // The store regards a time with a sign or an exponent as part of the id.
  hasOneId: times.end >= 0 && times.end <= Number.MAX_SAFE_INTEGER,
});

/** Response ids of at least this length are assumed to be unique, so the clocks of the reporters need not agree. */
const UNIQUE_LENGTH = 24;
const responseLink = (name: string, partner: string, id: string, times: CallTimes): Link =>
  id.length < UNIQUE_LENGTH ? timedLink(name, partner, times) : plainLink(name, partner);
