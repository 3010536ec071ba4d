/** Classifies the errors that providers throw or emit in a stream. */

/** An error in the vocabulary of the node's reports. */
export interface Failure {
  readonly error_code?: number | string;
  readonly error_class: string;
  readonly error_message?: string;
}

interface ErrorFields {
  readonly name?: string;
  readonly message?: string;
  readonly statusCode?: number;
  readonly code?: number | string;
  readonly type?: string;
  /** The parsed response body of an `APICallError`. */
  readonly data?: ErrorFields;
  readonly error?: ErrorFields;
}

const CONTENT_POLICY = /content[_ ]?(policy|filter|management)|safety system|usage polic|invalid_prompt|guardrail/i;
/** The AI SDK throws these errors before it contacts the provider. They are no evidence against the model. */
const LOCAL_ERROR = /^(AI_(Unsupported|InvalidPrompt|InvalidArgument|InvalidDataContent|Load|Download)|TypeError)/;
const MAX_MESSAGE_LENGTH = 500;

/** Returns the error and the provider's error objects within it, outermost first. */
function unwrap(error: unknown): ErrorFields[] {
  const outer = (typeof error === 'object' && error !== null ? error : { message: String(error) }) as ErrorFields;
  return [outer, outer.error, outer.data?.error].filter((fields): fields is ErrorFields => !!fields);
}

export function isContentPolicyError(error: unknown): boolean {
  const layers = unwrap(error);
  // A provider also names its content filter when the filter itself is down.
  if ((layers[0].statusCode ?? 0) >= 500) return false;
  return layers.some(({ code, type, message }) => CONTENT_POLICY.test(`${code} ${type} ${message}`));
}

export const isAbortError = (error: unknown): boolean =>
  ['AbortError', 'ResponseAborted'].includes(unwrap(error)[0].name ?? '');

export function describeFailure(error: unknown): Failure {
  if (isContentPolicyError(error)) return { error_code: 400, error_class: 'ContentPolicyViolationError' };
  const layers = unwrap(error);
  const [{ name, statusCode, message }] = layers;
  const { code, type } = layers[layers.length - 1];
  const isLocal = LOCAL_ERROR.test(name ?? '') && !/terminated|fetch failed/.test(message ?? '');
  const status = statusCode ?? (isLocal ? 400 : code);
  return {
    error_code: status,
    error_class: String(type ?? name ?? 'Error'),
    // Only the message distinguishes an empty account from an invalid request or a rate limit.
    ...((statusCode === 400 || statusCode === 429) && { error_message: message?.slice(0, MAX_MESSAGE_LENGTH) }),
  };
}
