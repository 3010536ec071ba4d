/**
 * The parts of the AI SDK's language model specification that routing reads. They are common to v3 (`ai` 6) and v4
 * (`ai` 7), unless a comment states otherwise. All other fields pass through unchanged.
 */

type ByProvider = Readonly<Record<string, Readonly<Record<string, unknown>> | undefined>>;

/** A part of a message or of a generated result. */
export interface Part {
  readonly type: string;
  readonly text?: string;
  readonly mediaType?: string;
  readonly toolCallId?: string;
  readonly toolName?: string;
  readonly input?: unknown;
  readonly output?: { readonly type: string; readonly value?: unknown };
  readonly providerExecuted?: boolean;
  readonly providerMetadata?: ByProvider;
}

export interface Message {
  readonly role: string;
  readonly content: string | readonly Part[];
}

export interface CallOptions {
  readonly prompt: readonly Message[];
  readonly maxOutputTokens?: number;
  readonly responseFormat?: { readonly type: string; readonly schema?: unknown };
  readonly tools?: readonly { readonly name: string; readonly type?: string }[];
  /** The reasoning effort. Only in v4. */
  readonly reasoning?: string;
  readonly abortSignal?: AbortSignal;
  readonly providerOptions?: ByProvider;
}

export interface Ending {
  readonly finishReason?: { readonly unified: string; readonly raw?: string };
  readonly usage?: {
    readonly inputTokens: Readonly<{ total?: number; cacheRead?: number; cacheWrite?: number }>;
    readonly outputTokens: Readonly<{ total?: number; reasoning?: number }>;
    /** The usage object in the provider's own format. */
    readonly raw?: unknown;
  };
  readonly providerMetadata?: ByProvider;
}

export interface GenerateResult extends Ending {
  readonly content: readonly Part[];
  /** The text that the SDK parses as JSON, if it differs from the text in `content`. Only in v4. */
  readonly structuredOutputText?: string;
  readonly response?: { readonly id?: string };
}

export interface StreamPart extends Part, Ending {
  readonly id?: string;
  readonly delta?: string;
  readonly error?: unknown;
}

export interface StreamResult {
  readonly stream: ReadableStream<StreamPart>;
}

export type SupportedUrls = Record<string, RegExp[]>;

export interface SdkModel {
  readonly specificationVersion: string;
  readonly supportedUrls: SupportedUrls | PromiseLike<SupportedUrls>;
  doGenerate(options: CallOptions): PromiseLike<GenerateResult>;
  doStream(options: CallOptions): PromiseLike<StreamResult>;
}
