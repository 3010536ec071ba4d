/**
 * Classifies the error of a failed call, for all ingest formats. The result depends only on that call's report. The
 * error message is only matched, never stored.
 */
import { findErrorStatus } from './provider-codes';
import { type SkipReason } from './rows';

type FailureCause = 'error' | 'rate_limit' | 'account' | 'not_found' | 'request';

/** The error details in a report. Every field may be missing or have any type. */
export interface ReportedError {
  /** Statuses, provider codes and class names, with the most reliable first. */
  readonly codes: readonly unknown[];
  readonly message?: unknown;
}

export interface ErrorKind {
  /** Why the call is not an observation. Undefined if it counts as a failure of the model. */
  readonly skip?: Extract<SkipReason, 'caller_failure' | 'client_gone' | 'rate_limit'> | undefined;
  /** How the call counts for the circuit breaker. Undefined if the error reveals nothing about the model. */
  readonly cause?: FailureCause;
}

/** Providers put the reason first. The rest of a message may be a stack trace or a copy of the request. */
const MAX_MESSAGE_LENGTH = 1000;

const RATE_LIMIT = 429;
/** The status that proxies log if the client closed the connection. */
const CLIENT_GONE = 499;

/** Maps the error names that provider-codes.ts lacks, such as those of gateways, to statuses. */
const NAMED: readonly (readonly [RegExp, number])[] = [
  [/ratelimit|toomanyrequests|resourceexhausted|insufficientquota/, RATE_LIMIT],
  [/clientdisconnect|clientclosed|cancell?ed|aborterror|generatorexit|keyboardinterrupt/, CLIENT_GONE],
  [/contentpolicy|contentfilter|budgetexceeded|guardrail|blockedpii|invalidprompt|invalidimage/, 400],
  [/badrequest|invalidrequest|invalidargument|unsupportedparam|unprocessableentity|(?:payload|request)toolarge/, 400],
  [/notfound/, 404],
  [/authenticationerror|unauthenticated|unauthorized|invalidapikey|permission(?:denied|error)|forbidden/, 401],
];

/** OpenAI's and Anthropic's SDKs start a message with the status: `400 ...` in JavaScript, `Error code: 400` in Python. */
const LEADING_STATUS = /^(?:[\w.]*Error: )?(?:Error code: )?([45]\d\d)(?: |$)/;

/** botocore has no class for an error in a stream, or for one that the service model omits. Its message names them. */
const AWS_ERROR_NAME = /An error occurred \((\w+)\)/;
/** Bedrock reports a failure of the model with the status 424. Other providers use it for the caller's own tools. */
const BEDROCK_MODEL_ERROR = /BedrockException|Model(?:Stream)?ErrorException/i;

/** Maps the error messages of SDKs and providers to statuses, for instrumentations that record only the message. */
const WORDINGS: readonly (readonly [RegExp, number])[] = [
  [/(?:request|operation) was aborted(?! due to timeout)|user aborted/i, CLIENT_GONE],
  [/^rate limit|^too many requests|exceed\w* (?:the|your)\b.*\b(?:rate limit|quota)/i, RATE_LIMIT],
  [/content management policy/i, 400],
  [/^bad request|^(?:invalid|unsupported|unknown|missing required) (?:value|type|parameter|schema|request|')/i, 400],
  [/^unauthorized|^forbidden|^(?:incorrect|invalid) (?:api key|x-api-key)/i, 401],
  [/^not found|^the model .* does not exist/i, 404],
];

/** The prompt does not fit the model. A gateway may wrap this error in any status if it arrives inside a stream. */
const OVERFLOW_ERRORS: readonly RegExp[] = [
  /context_?(?:window|length)_?(?:exceeded|error)|exceed_context_size/i,
  /maximum (?:context|prompt) length|(?:prompt|input) is too long/i,
  /exceeds? (?:the )?(?:model's |available )?context (?:window|limit|size|length)/i,
  /input token count.{0,40} exceeds the maximum|input tokens exceed the configured limit/i,
];
/** A policy blocked the request. Trying other models until one accepts it would defeat the policy. */
const POLICY_ERROR =
  /guardrail|blocked_?pii|content_?(?:policy|filter)|budget_?exceeded|invalid_prompt|content management policy/i;
/** Anthropic reports an empty account, and Google an invalid key, with status 400. OpenAI uses 429. */
const ACCOUNT_ERROR =
  /credit balance is too low|insufficient[_ ](quota|balance|credits)|credits are depleted|api key not valid/i;
const BILLING_ERROR = /billing[_ ](?:error|not[_ ]active|hard[_ ]limit)|account is not active|spend_?limit_?reached/i;
/** Google words an ordinary rate limit like OpenAI's unpaid bill. */
const QUOTA_ERROR = /exceeded your current quota/i;
const GOOGLE_RATE_LIMIT = /resource_?exhausted|gemini-api\/docs\/rate-limits/i;
const RETIRED_MODEL_ERROR = /notfound|model_not_found|model_decommissioned|has been (decommissioned|deprecated)/i;

export function classifyError(
  { codes, message }: ReportedError,
  { countRateLimits }: { readonly countRateLimits: boolean },
): ErrorKind {
  const start = typeof message === 'string' ? message.trim().slice(0, MAX_MESSAGE_LENGTH) : '';
  const names = codes.flatMap((code) => (typeof code === 'string' ? code.slice(0, MAX_MESSAGE_LENGTH) : []));
  const text = [...names, start].join(' ');
  const status = codes.map(parseStatus).find((found) => found !== undefined) ?? findStatusInMessage(start);
  if (status === CLIENT_GONE) return { skip: 'client_gone' };
  if (OVERFLOW_ERRORS.some((pattern) => pattern.test(text))) return { skip: 'caller_failure' };
  // The status is missing from some spans, and a gateway may replace it if the error arrives inside a stream.
  if (isAccountError(text) && !POLICY_ERROR.test(text)) return { skip: 'caller_failure', cause: 'account' };
  // Timeouts and conflicts are the provider's failures.
  if (status === undefined || status >= 500 || status === 408 || status === 409) return { cause: 'error' };
  if (status === 424 && BEDROCK_MODEL_ERROR.test(text)) return { cause: 'error' };
  const skip = status !== RATE_LIMIT ? 'caller_failure' : countRateLimits ? undefined : 'rate_limit';
  return POLICY_ERROR.test(text) ? { skip } : { skip, cause: findRejectionCause(status, text) };
}

function isAccountError(text: string): boolean {
  if (ACCOUNT_ERROR.test(text) || BILLING_ERROR.test(text)) return true;
  return QUOTA_ERROR.test(text) && !GOOGLE_RATE_LIMIT.test(text);
}

function findRejectionCause(status: number, text: string): FailureCause {
  if (status === 404 || status === 410 || RETIRED_MODEL_ERROR.test(text)) return 'not_found';
  if (status === 401 || status === 402 || status === 403) return 'account';
  return status === RATE_LIMIT ? 'rate_limit' : 'request';
}

/** Returns the error status that a code or a name stands for. A stream's status of 200 does not describe its error. */
/** Reads a status that may include its reason phrase, such as `503 Service Unavailable`. */
export function readHttpStatus(value: unknown): number {
  if (typeof value !== 'string') return typeof value === 'number' ? value : NaN;
  return Number(/^\s*(\d{3}) /.exec(value)?.[1] ?? value);
}

function parseStatus(value: unknown): number | undefined {
  const number = readHttpStatus(value);
  if (number >= 400 && number < 600) return number;
  if (typeof value !== 'string') return undefined;
  const name = value.toLowerCase().replace(/[^a-z]/g, '');
  return findErrorStatus(value) ?? NAMED.find(([pattern]) => pattern.test(name))?.[1];
}

function findStatusInMessage(message: string): number | undefined {
  const start = message.slice(0, 300);
  const code = LEADING_STATUS.exec(start)?.[1] ?? AWS_ERROR_NAME.exec(start)?.[1];
  return parseStatus(code) ?? WORDINGS.find(([pattern]) => pattern.test(start))?.[1];
}
