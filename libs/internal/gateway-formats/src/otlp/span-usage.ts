/** Reads the token counts and the cost of a span. */
import { type TokenUsage } from '@secagg/schema/internal';
import { asNumber, asObject, type JsonObject } from '../fields';
import { readCount, readUsageDetails, toTokenUsage } from '../token-usage';
import { NAMES, readReasoningTokens, type Usage } from './conventions';
import { type Attributes, findScalar, readStructure } from './format';
import { findSpanRules } from './instrumentations';
import { requestsSeveralChoices } from './span-content';
import { readFinishReasons } from './span-ending';

export function readUsage(attributes: Attributes): Usage {
  const read = (names: readonly string[]): number | undefined => asNumber(findScalar(attributes, names));
  const langfuse = asObject(readStructure(attributes, 'langfuse.observation.usage_details')) ?? {};
  const langfuseCost = asObject(readStructure(attributes, 'langfuse.observation.cost_details')) ?? {};
  const { cacheRead, cacheWrite } = readCacheCounts(attributes, langfuse);
  const reported = read(NAMES.input) ?? asNumber(langfuse.input ?? langfuse.prompt_tokens ?? langfuse.input_tokens);
  const rules = findSpanRules(attributes);
  const excludesCache = rules.excludesCache?.(attributes) === true || hasAnthropicUsage(attributes, langfuse);
  const input = reported !== undefined && excludesCache ? reported + cacheRead + cacheWrite : reported;
  const written =
    read(NAMES.output) ?? asNumber(langfuse.output ?? langfuse.completion_tokens ?? langfuse.output_tokens);
  const reasoning = rules.excludesReasoning ? readCount(readReasoningTokens(attributes)) : 0;
  const output = reasoning > 0 ? (written ?? 0) + reasoning : written;
  const sum = (a?: number, b?: number) => (a === undefined && b === undefined ? undefined : (a ?? 0) + (b ?? 0));
  return {
    input,
    output,
    // Langfuse's input and output exclude cached and reasoning tokens, so its total comes first.
    tokens: asNumber(langfuse.total ?? langfuse.total_tokens) ?? sum(input, output) ?? read(NAMES.tokens),
    costUsd:
      read(NAMES.cost) ??
      asNumber(langfuseCost.total) ??
      sum(asNumber(langfuseCost.input), asNumber(langfuseCost.output)),
  };
}

/** Langfuse also accepts Anthropic's usage object, which has no details, unlike that of OpenAI's Responses API. */
const hasAnthropicUsage = (attributes: Attributes, langfuse: JsonObject): boolean =>
  'input_tokens' in langfuse &&
  !('input_tokens_details' in langfuse) &&
  findScalar(attributes, NAMES.input) === undefined;

function readCacheCounts(attributes: Attributes, langfuse: JsonObject): Pick<TokenUsage, 'cacheRead' | 'cacheWrite'> {
  const details = readUsageDetails(langfuse);
  const read =
    langfuse.input_cached_tokens ??
    langfuse.input_cache_read ??
    langfuse.input_priority_cache_read ??
    langfuse.input_flex_cache_read ??
    details.cacheRead;
  const write =
    langfuse.input_cache_write_tokens ??
    langfuse.input_cache_creation_tokens ??
    langfuse.input_cache_creation ??
    details.cacheWrite;
  return {
    cacheRead: readCount(findScalar(attributes, NAMES.cacheRead) ?? read),
    cacheWrite: readCount(findScalar(attributes, NAMES.cacheWrite) ?? write),
  };
}

/** Langfuse subtracts every detail from `input` and `output`, and reports it under a name that contains that word. */
function sumLangfuseCounts(langfuse: JsonObject, cached: number): Pick<TokenUsage, 'input' | 'output'> {
  const output = sumLangfuseDetails(langfuse, 'output');
  // A provider's details can overlap, such as text and cached tokens, so the total limits their sum.
  const limit = (readCount(langfuse.total) || Infinity) - output;
  const minInput = readCount(langfuse.input) + ('input_priority' in langfuse ? 0 : cached);
  return { input: Math.max(minInput, Math.min(sumLangfuseDetails(langfuse, 'input'), limit)), output };
}

/** The counts of OpenAI's priority tier cover all tokens, and only some versions of Langfuse subtract them. */
function sumLangfuseDetails(langfuse: JsonObject, side: 'input' | 'output'): number {
  let priority = 0;
  let others = 0;
  for (const [name, count] of Object.entries(langfuse)) {
    if (name.startsWith(`${side}_priority`)) priority += readCount(count);
    else if (name.includes(side)) others += readCount(count);
  }
  return Math.max(priority, others);
}

/** Returns the counts that determine a call's price and speed. The prompt's are 0 if they contradict each other. */
export function readSpanUsage(attributes: Attributes): TokenUsage {
  const { input, output, tokens } = readUsage(attributes);
  const langfuse = asObject(readStructure(attributes, 'langfuse.observation.usage_details')) ?? {};
  const cache = readCacheCounts(attributes, langfuse);
  const cached = cache.cacheRead + cache.cacheWrite;
  if (langfuse.input !== undefined && findScalar(attributes, NAMES.input) === undefined)
    return { ...sumLangfuseCounts(langfuse, cached), ...cache };
  const total = readCount(findScalar(attributes, NAMES.tokens) ?? tokens);
  const reasoning = findScalar(attributes, NAMES.reasoning) ?? readUsageDetails(langfuse).reasoning;
  if (cached > Math.max(readCount(input), total - readCount(output))) return toTokenUsage({ output, reasoning });
  return toTokenUsage({ input, output, total, reasoning, ...cache });
}

/** Returns true if the span's output tokens are the sum of several answers. */
export function hasSeveralChoices(attributes: Attributes): boolean {
  if (requestsSeveralChoices(attributes)) return true;
  const hasSeveralReasons =
    attributes.has('gen_ai.completion.1.finish_reason') || (readFinishReasons(attributes)?.length ?? 0) > 1;
  return hasSeveralReasons && !findSpanRules(attributes).hasReasonsPerPart;
}
