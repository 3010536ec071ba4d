/** The fields of a LiteLLM log row that this library reports to `POST /v1/ingest/litellm`. */
import { type Conversation } from './conversation';
import { type Failure } from './failures';
import { type Message } from './sdk-types';

/** The report of one attempt. */
export interface Report extends UsageFields {
  readonly id: string;
  readonly status: 'success' | 'failure';
  readonly model_group: string;
  readonly stream: boolean;
  /** The start and the end are in seconds since 1970. */
  readonly startTime: number;
  readonly endTime: number;
  readonly metadata: ReportMetadata;
  /** The task that the node detected when it ranked the request. */
  readonly found_task: string | undefined;
  /** An excerpt from which the node can detect the task, if the call has neither a ranking nor a task. */
  readonly messages: readonly Message[] | undefined;
  readonly error_information?: Partial<Failure>;
  readonly model_parameters?: ModelParameters;
  readonly response?: ResponseSummary;
  readonly secagg: SecaggFields;
}

export interface ReportMetadata {
  readonly user_api_key_hash: string | undefined;
  readonly spend_logs_metadata: { readonly task: string | undefined };
  readonly usage_object?: UsageDetails;
}

/** An answer's tokens and cost, as far as they are known. */
export interface UsageFields {
  readonly prompt_tokens?: number;
  readonly completion_tokens?: number;
  readonly response_cost?: number;
  readonly metadata?: ReportMetadata;
  readonly model_map_information?: { readonly model_map_value: ListPrice };
}

interface UsageDetails {
  readonly completion_tokens?: number;
  readonly completion_tokens_details: { readonly reasoning_tokens: number | undefined };
  readonly cache_read_input_tokens?: number;
  readonly cache_creation_input_tokens?: number;
}

interface ListPrice {
  readonly mode: string;
  readonly input_cost_per_token: number;
  readonly output_cost_per_token: number;
}

interface ModelParameters {
  readonly response_format: { readonly type: 'json_object' | 'text' };
  readonly tools: readonly OfferedTool[] | undefined;
  /** The number of choices, from the provider's options. */
  readonly n: unknown;
}

/** An entry without a name means that the model may know other tools. */
export type OfferedTool = { readonly function: { readonly name: string } } | { readonly type: string };

/** The parts of a response that the node needs to validate it. */
export interface ResponseSummary {
  readonly choices: readonly Choice[];
}

interface Choice {
  readonly finish_reason: string | undefined;
  readonly native_finish_reason: string | undefined;
  readonly message: { readonly content: string; readonly tool_calls: readonly ToolCall[] };
}

interface ToolCall {
  readonly function: { readonly name: string | undefined; readonly arguments: unknown };
}

/** Secagg's additions to LiteLLM's format. */
interface SecaggFields {
  readonly request_id: string;
  readonly ranking_id: string;
  readonly fallback_of: string | undefined;
  /** It is null for a stream without content, and undefined if the call is not a stream. */
  readonly first_content_s: number | null | undefined;
  readonly last_content_s?: number;
  /** It is `pending` if the caller is still waiting for the first content. */
  readonly outcome?: string;
  readonly conversation?: Pick<Conversation, 'opening' | 'session'>;
  readonly has_output_limit?: boolean;
  readonly follows_tool_result?: true;
  readonly response_ids?: readonly string[];
  readonly portable_ids?: readonly string[];
}
