/** Extracts the facts from the errors that providers throw or emit in a stream. The node decides who is at fault. */
import { type Ending } from './sdk-types';

/** An error in the vocabulary of the node's reports. */
export interface Failure {
  readonly error_code?: number | string;
  readonly error_class: string;
  readonly error_message?: string;
  readonly provider_code?: number | string;
}

interface ErrorFields {
  readonly name?: string;
  readonly message?: unknown;
  readonly statusCode?: number;
  readonly code?: number | string;
  readonly type?: string;
  /** The parsed response body or stream event of an `APICallError`. */
  readonly data?: ErrorFields;
  /** The response in a `response.failed` event. */
  readonly response?: ErrorFields;
  readonly error?: ErrorFields;
}

const CONTENT_POLICY = /content[_ ]?(policy|filter|management)|safety system|usage polic|invalid_prompt|guardrail/i;
/** The AI SDK throws these errors before it contacts the provider, which the node cannot know. */
const LOCAL_ERROR = /^(AI_(Unsupported|InvalidPrompt|InvalidArgument|InvalidDataContent|Load|Download)|TypeError)/;
const MAX_MESSAGE_LENGTH = 500;
const COMPLETE_REASONS: readonly unknown[] = ['stop', 'length', 'content-filter', 'tool-calls'];

/** Returns the error and the provider's error objects within it, outermost first. */
function unwrap(error: unknown): ErrorFields[] {
  const outer = (typeof error === 'object' && error !== null ? error : { message: String(error) }) as ErrorFields;
  return [outer, ...[outer, outer.data].flatMap((body) => [body?.error, body?.response?.error])].filter(
    (fields): fields is ErrorFields => typeof fields === 'object' && fields !== null,
  );
}

const readMessage = (layers: readonly ErrorFields[]): string =>
  layers.map(({ message }) => message).find((message) => typeof message === 'string') ?? '';

/** The client needs this one classification, because it must not fall back after such an error. */
export function isContentPolicyError(error: unknown): boolean {
  const layers = unwrap(error);
  // A provider also names its content filter when the filter itself is down.
  if ((layers[0].statusCode ?? 0) >= 500) return false;
  return layers.some((layer) => CONTENT_POLICY.test(`${layer.code} ${layer.type} ${readMessage([layer])}`));
}

export function describeFailure(error: unknown): Failure {
  const layers = unwrap(error);
  const [{ name, statusCode }] = layers;
  const { code, type } = layers[layers.length - 1];
  const message = readMessage(layers);
  const isLocal = LOCAL_ERROR.test(name ?? '') && !/terminated|fetch failed/.test(message);
  return {
    error_code: statusCode ?? (isLocal ? 400 : code),
    error_class: String(type ?? name ?? 'Error'),
    // The message of an authentication error can quote the API key.
    error_message: statusCode === 401 ? undefined : message.slice(0, MAX_MESSAGE_LENGTH),
    provider_code: code,
  };
}

/**
 * Returns an error unless the finish reason shows that the model completed its answer. A reason that a later version of
 * the AI SDK adds therefore counts as a failure, as `error` and `interrupted` do.
 * @param hasAnswer whether the `other` reason, which providers use for any value that they do not know, is acceptable
 */
export function findFinishError({ finishReason }: Ending, hasAnswer: boolean): Error | undefined {
  const reason = finishReason?.unified;
  if (COMPLETE_REASONS.includes(reason) || (reason === 'other' && hasAnswer)) return undefined;
  return new Error(`the model did not finish its answer (finish reason: ${reason ?? 'none'})`);
}
