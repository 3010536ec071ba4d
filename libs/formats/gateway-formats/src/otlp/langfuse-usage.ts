/**
 * Reads Langfuse's usage and cost. Both are either lists of items that add up to the total, or, for the usage, the
 * provider's own object.
 */
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { asNumber, asObject, type JsonObject } from '../fields';
import { readCount, readUsageDetails } from '../token-usage';
import { type Attributes, readStructure } from './format';

const INPUT_ITEM = /input|cache/;
const OUTPUT_ITEM = /output|reasoning|thought/;

export const readLangfuseUsage = (attributes: Attributes): JsonObject =>
  asObject(readStructure(attributes, 'langfuse.observation.usage_details')) ?? {};

/** Returns the counts under any of the names that Langfuse's integrations use. */
export function listLangfuseCounts(usage: JsonObject) {
  const details = readUsageDetails(usage);
  return {
    input: usage.input ?? usage.prompt_tokens ?? usage.input_tokens,
    output: usage.output ?? usage.completion_tokens ?? usage.output_tokens,
    total: usage.total ?? usage.total_tokens,
    cacheRead:
      usage.input_cached_tokens ??
      usage.input_cache_read ??
      usage.input_priority_cache_read ??
      usage.input_flex_cache_read ??
      usage.cached_tokens ??
      details.cacheRead,
    cacheWrite:
      usage.input_cache_write_tokens ??
      usage.input_cache_creation_tokens ??
      usage.input_cache_creation ??
      details.cacheWrite,
    reasoning: usage.output_reasoning_tokens ?? usage.output_reasoning ?? usage.reasoning_tokens ?? details.reasoning,
  };
}

/** Anthropic's usage object has no details, unlike that of OpenAI's Responses API. */
export const isAnthropicUsage = (usage: JsonObject): boolean =>
  'input_tokens' in usage && !('input_tokens_details' in usage);

/**
 * Adds the items that Langfuse has subtracted from `input` and `output`.
 * @returns undefined if the usage is not a list of items, or if its total shows that they were not subtracted
 */
export function sumLangfuseItems(usage: JsonObject, cached: number): Pick<TokenUsage, 'input' | 'output'> | undefined {
  if (usage.input === undefined) return undefined;
  const output = sumSide(usage, 'output', OUTPUT_ITEM);
  const minInput = readCount(usage.input) + ('input_priority' in usage ? 0 : cached);
  const maxInput = Math.max(minInput, sumSide(usage, 'input', INPUT_ITEM));
  const total = readCount(listLangfuseCounts(usage).total);
  // A provider's details can overlap, such as text and cached tokens, so the total decides within this range.
  const input = total === 0 ? maxInput : total - output;
  return input >= minInput && input <= maxInput ? { input, output } : undefined;
}

/** The counts of OpenAI's priority tier cover all tokens, and only some versions of Langfuse subtract them. */
function sumSide(usage: JsonObject, side: 'input' | 'output', pattern: RegExp): number {
  let priority = 0;
  let others = 0;
  for (const [name, count] of Object.entries(usage)) {
    if (name.startsWith(`${side}_priority`)) priority += readCount(count);
    else if (pattern.test(name)) others += readCount(count);
  }
  return Math.max(priority, others);
}

/** Returns the stated total, or else the sum of all items. */
export function readLangfuseCost(attributes: Attributes): number | undefined {
  const costs = asObject(readStructure(attributes, 'langfuse.observation.cost_details')) ?? {};
  const items = Object.values(costs).flatMap((cost) => asNumber(cost) ?? []);
  const total = asNumber(costs.total ?? costs.total_cost);
  return total ?? (items.length === 0 ? undefined : items.reduce((sum, cost) => sum + cost));
}
