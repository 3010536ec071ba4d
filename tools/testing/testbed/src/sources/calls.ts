/** Describes model calls independently of the library that makes them, and serves them from a mock provider. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Answer, type Behaviour, type ProviderOptions, startProvider } from '@secagg/mock-services/provider';
import { type CloudResponse, startCloudProvider } from './cloud-provider';

/** The APIs that LiteLLM serves: chat completions, OpenAI's Responses and Anthropic's Messages. */
export type Route = 'chat' | 'responses' | 'messages';

export interface ScriptedCall {
  /** The model that the application requests. */
  readonly model: string;
  /** The model behind that name in LiteLLM. The default is `openai/MODEL`. */
  readonly deployment?: string;
  /** The API through which the application calls LiteLLM. The default is `chat`. */
  readonly route?: Route;
  /** Further fields of the request to LiteLLM. Its `messages` or `input` follow the prompt. */
  readonly request?: object;
  /** The provider's response to each attempt. The last one is repeated. Gemini and Bedrock support no `Answer`. */
  readonly responses: readonly (Behaviour | Answer)[];
  /** The finish reason or error type with which Gemini or Bedrock responds. */
  readonly code?: string;
  /** How long the provider waits before it responds. */
  readonly delayMs?: number;
  readonly stream?: boolean;
  /**
   * How the caller stops a stream after its first text: it leaves its loop, cancels its task, or closes a generator
   * that relays the stream. Outside Python, all three abort the request.
   */
  readonly stop?: 'leave' | 'cancel' | 'relay';
  /** The library's own retries. The default is 0. */
  readonly retries?: number;
  readonly timeoutMs?: number;
  /** The field of its request to LiteLLM in which the caller sets a short timeout of its own. */
  readonly deadline?: 'timeout' | 'total_timeout' | 'stream_ttft_timeout';
  /** The number of consecutive requests. The AI SDK makes them as the steps of one tool loop. */
  readonly steps?: number;
}

/** Replaces the settings with which a driver connects its source to the node. */
export interface Connection {
  readonly environment?: Readonly<Record<string, string>>;
  readonly hookFile?: string;
  /** Top-level entries of LiteLLM's `config.yaml`. */
  readonly litellmConfig?: object;
  /** Further entries of its `litellm_settings`. */
  readonly litellmSettings?: object;
  /** The file to which the Python application writes the finish reasons and error types that its SDKs enumerate. */
  readonly codesFile?: string;
}

/** What a driver needs to make its calls. The prompt identifies the call to the provider. */
export interface Script extends Connection {
  readonly nodeUrl: string;
  /** The mock of OpenAI and Anthropic. */
  readonly providerUrl: string;
  /** The mock of Gemini and Bedrock. */
  readonly cloudUrl: string;
  readonly calls: readonly (ScriptedCall & { readonly prompt: string; readonly source: string })[];
  readonly concurrency: number;
}

export const formatPrompt = (index: number): string => `scripted-call-${index}.`;

export interface ScriptedProviders extends Pick<Script, 'providerUrl' | 'cloudUrl'> {
  /** How many requests of each call have arrived. */
  readonly attempts: readonly number[];
  close(): void;
}

export async function startScriptedProviders(
  calls: readonly ScriptedCall[],
  options?: ProviderOptions,
): Promise<ScriptedProviders> {
  const attempts = calls.map(() => 0);
  const respond = async (body: string): Promise<{ behaviour: Behaviour | Answer; code: string | undefined }> => {
    const index = Number(/scripted-call-(\d+)/.exec(body)?.[1]);
    const { responses, delayMs, code } = calls[index];
    const behaviour = responses[Math.min(attempts[index]++, responses.length - 1)];
    if (delayMs) await pause(delayMs);
    return { behaviour, code };
  };
  const provider = await startProvider(async (request) => (await respond(JSON.stringify(request))).behaviour, options);
  const cloud = await startCloudProvider(respond as (body: string) => Promise<CloudResponse>);
  const close = (): void => {
    provider.close();
    cloud.close();
  };
  return { providerUrl: provider.url, cloudUrl: cloud.url, attempts, close };
}
