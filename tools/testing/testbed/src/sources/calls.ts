/** Describes model calls independently of the library that makes them, and serves them from a mock provider. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Behaviour, type Provider, startProvider } from '@secagg/sandbox/provider';

export interface ScriptedCall {
  /** The model that the application requests. */
  readonly model: string;
  /** The model behind that name in LiteLLM. The default is `openai/MODEL`. */
  readonly deployment?: string;
  /** The provider's response to each attempt. The last one is repeated. */
  readonly responses: readonly Behaviour[];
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
  /** The number of consecutive requests. The AI SDK makes them as the steps of one tool loop. */
  readonly steps?: number;
}

/** Replaces the settings with which a driver connects its source to the node. */
export interface Connection {
  readonly environment?: Readonly<Record<string, string>>;
  readonly hookFile?: string;
  /** Top-level entries of LiteLLM's `config.yaml`. */
  readonly litellmConfig?: object;
}

/** What a driver needs to make its calls. The prompt identifies the call to the provider. */
export interface Script extends Connection {
  readonly nodeUrl: string;
  readonly providerUrl: string;
  readonly calls: readonly (ScriptedCall & { readonly prompt: string })[];
  readonly concurrency: number;
}

export const formatPrompt = (index: number): string => `scripted-call-${index}.`;

export function startScriptedProvider(calls: readonly ScriptedCall[]): Promise<Provider> {
  const attempts = calls.map(() => 0);
  return startProvider(async (request) => {
    const index = Number(/scripted-call-(\d+)/.exec(JSON.stringify(request))?.[1]);
    const { responses, delayMs } = calls[index];
    if (delayMs) await pause(delayMs);
    return responses[Math.min(attempts[index]++, responses.length - 1)];
  });
}
