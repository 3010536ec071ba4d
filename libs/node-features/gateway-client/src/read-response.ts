/** Interprets a gateway's response to a call: the answer, its cost, and whose fault an error is. */
import { type CallFailure, type Rejection } from '@secagg/comparison/call';
import { type Answer, type ChatRequest, LIMIT_FIELDS } from '@secagg/comparison/chat';
import { listParameters, readAnswer } from '@secagg/comparison/endpoints/index';
import { toFields } from '@secagg/comparison/logged-call';
import { computeCost, type Price, toTokens } from '@secagg/comparison/prices';
import { parseRetryAfter } from '@secagg/coordinator-api/http/backoff';
import { readBilledCost, readResponseUsage } from '@secagg/gateway-formats/token-usage';
import { findError, unwrapList } from './error-body';

export interface GatewayResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** Undefined if the body is not JSON. */
  readonly body: unknown;
}

interface SentCall {
  readonly model: string;
  readonly request: ChatRequest;
  readonly price: Price;
  /** The highest cost of the call, which counts if the real cost is unknown. */
  readonly maxUsd: number;
}

/** Gateways and providers report these problems of the key or the account with various statuses. */
const ACCOUNT_ERROR =
  /budget.{0,12}exceeded|exceeded.?budget|invalid model name|credit balance|insufficient.(quota|balance|credits)|api key not valid|auth_error|no_db_connection|guardrail/i;
const COOLDOWN_ERROR = /no (healthy )?deployments|rate.?limit/i;
const CONTEXT_ERROR = /context.?(length|window|limit|size)(?!.?fallback)|(prompt|input) is too long|input token count/i;
/** A gateway can translate the output limit, so an error may use the provider's name for it. */
const LIMIT_NAME = /\bmax_?(output_?|new_|completion_)?tokens\b/i;
const REJECTION_STATUSES = [400, 413, 422];

export const getErrorText = ({ body }: GatewayResponse): string => JSON.stringify(body ?? '').slice(0, 2000);

function classifyError(response: GatewayResponse): CallFailure['problem'] {
  const { status, body } = response;
  const text = getErrorText(response);
  if ((status >= 401 && status <= 404) || ACCOUNT_ERROR.test(text)) return 'denied';
  if (status === 429 || COOLDOWN_ERROR.test(text)) return 'rate_limit';
  // A redirect, or the error page of a proxy, reveals nothing about the model.
  return status < 400 || findError(status, body) === undefined ? 'unreachable' : 'model_error';
}

/** Only the names of known fields are copied from the error, because its text can quote the prompt. */
function readRejection(response: GatewayResponse, request: ChatRequest): { rejection: Rejection; cause?: string } {
  const text = getErrorText(response);
  const words = new Set(text.split(/\\n|\W+/));
  const { param } = toFields(findError(response.status, response.body));
  const sent = listParameters(request);
  const exact = sent.filter((name) => name === param);
  const isNamed = (name: string) => (LIMIT_FIELDS.includes(name) ? LIMIT_NAME.test(text) : words.has(name));
  const fields = exact.length > 0 ? exact : sent.filter(isNamed);
  const isTooLong = response.status === 413 || CONTEXT_ERROR.test(text);
  const rejection = { fields, isTooLong, suggestsNewLimit: words.has('max_completion_tokens') };
  if (isTooLong) return { rejection, cause: 'too long for the context window' };
  return fields.length > 0 ? { rejection, cause: `rejected ${fields.join(', ')}` } : { rejection };
}

/** OpenRouter has already sent status 200 when an error occurs during generation. */
function unwrapError(response: GatewayResponse): GatewayResponse {
  const body = toFields(unwrapList(response.body));
  const choice = toFields(toFields(body.choices)[0]);
  const error = unwrapList(body.error) || unwrapList(choice.error) || (choice.finish_reason === 'error' && {});
  if (response.status !== 200 || !error) return response;
  const { code } = toFields(error);
  const isStatus = (typeof code === 'number' || typeof code === 'string') && /^[45]\d\d$/.test(String(code));
  return { ...response, status: isStatus ? Number(code) : 502, body: { error } };
}

function readFailure(response: GatewayResponse, { model, request }: SentCall, usd: number): CallFailure {
  const { status, headers } = response;
  const retryAfterMs = parseRetryAfter(headers['retry-after'], Date.now());
  const failure = { problem: classifyError(response), model, usd, cause: `status ${status}`, retryAfterMs };
  const isRejected = failure.problem === 'model_error' && REJECTION_STATUSES.includes(status);
  return isRejected ? { ...failure, ...readRejection(response, request) } : failure;
}

export function readResponse(response: GatewayResponse, call: SentCall): Answer | CallFailure {
  const { status, headers, body } = response;
  const { model, price, maxUsd } = call;
  const usage = toFields(toFields(body).usage);
  const tokens = toTokens(readResponseUsage(usage));
  const billedUsd = readBilledCost(headers['x-litellm-response-cost'], usage);
  const usd = billedUsd || (tokens.inputTokens > 0 ? computeCost(price, tokens) : undefined);
  const unwrapped = unwrapError(response);
  // After a timeout or an error during generation, the provider may still bill the call.
  if (unwrapped.status !== 200)
    return readFailure(unwrapped, call, usd ?? ([200, 408, 504].includes(status) ? maxUsd : 0));

  const fail = (problem: CallFailure['problem'], cause?: string) => ({ problem, model, usd: usd ?? maxUsd, cause });
  const completion = readAnswer(call.request, body);
  if (!completion) return fail('unreachable', 'the response is not a completion');
  if (Number(headers['x-litellm-attempted-fallbacks']) > 0 || headers['x-litellm-cache-key'])
    return fail('substituted');
  if (usd === undefined) return fail('unpriced', 'the response has neither a cost nor token counts');
  const inputUsd = computeCost(price, { ...tokens, outputTokens: 0 });
  const listed = price.inputUsdPerToken > 0 ? inputUsd / price.inputUsdPerToken : tokens.inputTokens;
  return {
    ...completion,
    outputTokens: tokens.outputTokens,
    tokens,
    usd,
    listedInputTokens: billedUsd ? undefined : listed,
  };
}
