/** Interprets a gateway's response to a chat completion: the answer, its cost, and whose fault an error is. */
import { parseRetryAfter } from '@secagg/client/internal';
import { type Answer, type CallFailure, computeCost, type Price, readCompletion, toFields } from '@secagg/comparison';

export interface GatewayResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** Undefined if the body is not JSON. */
  readonly body: unknown;
}

/** Gateways and providers report these problems of the key or the account with various statuses. */
const ACCOUNT_ERROR =
  /budget.{0,12}exceeded|exceeded.?budget|invalid model name|credit balance|insufficient.(quota|balance|credits)|api key not valid|auth_error|no_db_connection|guardrail/i;
const COOLDOWN_ERROR = /no (healthy )?deployments|rate.?limit/i;

export const getErrorText = ({ body }: GatewayResponse): string => JSON.stringify(body ?? '').slice(0, 2000);

function toAmount(value: unknown): number | undefined {
  const amount = typeof value === 'number' || (typeof value === 'string' && value !== '') ? Number(value) : NaN;
  return amount >= 0 && amount < Infinity ? amount : undefined;
}

function classifyError(response: GatewayResponse): CallFailure['problem'] {
  const [{ status, body }, text] = [response, getErrorText(response)];
  if ((status >= 401 && status <= 404) || ACCOUNT_ERROR.test(text)) return 'denied';
  if (status === 429 || COOLDOWN_ERROR.test(text)) return 'rate_limit';
  // A redirect, or the error page of a proxy, reveals nothing about the model.
  return status < 400 || toFields(body).error === undefined ? 'unreachable' : 'model_error';
}

/** @param maxUsd the highest cost of the call, which counts if the real cost is unknown */
export function readResponse(
  response: GatewayResponse,
  model: string,
  price: Price,
  maxUsd: number,
): Answer | CallFailure {
  const { status, headers, body } = response;
  const usage = toFields(toFields(body).usage);
  const billedUsd = toAmount(headers['x-litellm-response-cost']) || toAmount(usage.cost);
  if (status !== 200) {
    // After a timeout, the provider may still complete and bill the call.
    const usd = billedUsd || (status === 408 || status === 504 ? maxUsd : 0);
    const retryAfterMs = parseRetryAfter(headers['retry-after'], Date.now());
    return { problem: classifyError(response), model, usd, cause: `status ${status}`, retryAfterMs };
  }

  const [inputTokens, outputTokens = 0] = [toAmount(usage.prompt_tokens), toAmount(usage.completion_tokens)];
  const usd = billedUsd || (inputTokens ? computeCost(price, { inputTokens, outputTokens }) : undefined);
  const fail = (problem: CallFailure['problem'], cause?: string) => ({ problem, model, usd: usd ?? maxUsd, cause });
  const completion = readCompletion(body);
  if (!completion) return fail('unreachable', 'the response is not a chat completion');
  if (Number(headers['x-litellm-attempted-fallbacks']) > 0 || headers['x-litellm-cache-key'])
    return fail('substituted');
  if (usd === undefined) return fail('unpriced', 'the response has neither a cost nor token counts');
  return { ...completion, outputTokens, usd, listedInputTokens: billedUsd ? undefined : inputTokens };
}
