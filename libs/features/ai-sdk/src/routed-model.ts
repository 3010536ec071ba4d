import { type Candidate, listCandidates, type RoutedModelOptions, type WrappableModel } from './options';
import { CallRunner } from './call-runner';
import { type CallOptions, type SupportedUrls } from './sdk-types';

/** The methods that a routed model has in addition to those of a language model. */
export interface RoutingControls {
  /**
   * Queues a score for an answer.
   * @param id - `providerMetadata.secagg.id` of the result
   * @param quality - from 0 (wrong or useless) to 1 (correct and complete)
   * @throws TypeError or RangeError if an argument is invalid
   */
  score(id: string, quality: number): void;
  /**
   * Delivers the queued reports and scores. Call it before the process exits or a serverless function returns.
   * @param timeoutMs - defaults to 5,000
   * @returns whether the queues became empty in time
   */
  flush(timeoutMs?: number): Promise<boolean>;
}

/** A language model for the same version of the AI SDK as the models that it wraps. */
export type RoutedModel<Model extends WrappableModel = WrappableModel> = Pick<Model, keyof WrappableModel> &
  RoutingControls;

const DEFAULT_FLUSH_TIMEOUT_MS = 5000;

/**
 * Creates a language model that sends each call to the model that a Secagg node selects, falls back if that model
 * fails, and reports every attempt to the node.
 *
 * @throws TypeError if an option is invalid
 * @example
 * ```ts
 * import { openai } from '@ai-sdk/openai';
 * import { createRoutedModel } from '@secagg/ai-sdk';
 * import { generateText } from 'ai';
 *
 * const best = createRoutedModel({
 *   node: 'http://127.0.0.1:8500',
 *   models: {
 *     'gpt-4o-mini': { model: openai('gpt-4o-mini'), usdPerMillionTokens: { input: 0.15, output: 0.6 } },
 *     'gpt-4o': { model: openai('gpt-4o'), usdPerMillionTokens: { input: 2.5, output: 10 } },
 *   },
 * });
 * const { text } = await generateText({ model: best, prompt: 'Write a poem about the sea.' });
 * ```
 */
export function createRoutedModel<Model extends WrappableModel>(
  options: RoutedModelOptions<Model>,
): RoutedModel<Model> {
  const candidates = listCandidates(options);
  const runner = new CallRunner(candidates, options);
  return {
    specificationVersion: candidates[0].model.specificationVersion as Model['specificationVersion'],
    provider: 'secagg',
    modelId: 'best',
    get supportedUrls() {
      return intersectSupportedUrls(candidates);
    },
    doGenerate: (call: CallOptions) => runner.generate(call),
    doStream: (call: CallOptions) => runner.stream(call),
    score: (id, quality) => runner.score(id, quality),
    flush: (timeoutMs = DEFAULT_FLUSH_TIMEOUT_MS) => runner.flush(timeoutMs),
  };
}

/** The SDK downloads attachments before a model is selected, so a URL may pass through only if every model accepts it. */
async function intersectSupportedUrls(candidates: readonly Candidate[]): Promise<SupportedUrls> {
  const all = await Promise.all(candidates.map(async ({ model }) => model.supportedUrls));
  const isShared = (type: string, pattern: RegExp) =>
    all.every((urls) => urls[type]?.map(String).includes(String(pattern)));
  return Object.fromEntries(
    Object.entries(all[0]).map(([type, patterns]) => [type, patterns.filter((pattern) => isShared(type, pattern))]),
  );
}
