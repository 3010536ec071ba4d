/** Reads the token counts and the cost of a span. */
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { asNumber, asText } from '../fields';
import { countTokens, readCount, toTokenUsage } from '../token-usage';
import { NAMES, type Usage } from './conventions';
import { type Attributes, findScalar } from './format';
import { findSpanRules } from './instrumentations';
import {
  isAnthropicUsage,
  listLangfuseCounts,
  readLangfuseCost,
  readLangfuseUsage,
  sumLangfuseItems,
} from './langfuse-usage';
import { requestsSeveralChoices } from './span-content';
import { readFinishReasons } from './span-ending';

/** The counts as the span states them, before any is added to another. */
interface StatedCounts extends Pick<TokenUsage, 'cacheRead' | 'cacheWrite'> {
  readonly input: number | undefined;
  readonly output: number | undefined;
  readonly total: number | undefined;
  readonly reasoning: number;
}

const UNKNOWN_USAGE: TokenUsage = { input: 0, output: 0, cacheRead: 0, cacheWrite: 0 };
const ORIGIN_NAMES = [...NAMES.model, ...NAMES.provider, 'litellm.provider.model'];
/** These APIs omit cached tokens from the input count. */
const SEPARATE_CACHE = /claude|anthropic|bedrock/i;
/** Gemini counts the results of its built-in tools only in the total. So it does with thoughts in OpenAI's format. */
const LARGER_TOTAL = /gemini/i;

/** Returns true if the span's model or provider matches the pattern. */
const comesFrom = (attributes: Attributes, pattern: RegExp): boolean =>
  ORIGIN_NAMES.some((name) => pattern.test(asText(attributes.get(name)) ?? ''));

export function readUsage(attributes: Attributes): Usage {
  const stated = readStatedCounts(attributes);
  const { input, output } = completeCounts(stated, attributes);
  const reconciled = sumItems(stated, attributes) ?? reconcile(stated, { input, output }, attributes);
  return {
    input,
    output,
    reconciled: reconciled ?? UNKNOWN_USAGE,
    tokens: reconciled ? countTokens(reconciled, stated) : NaN,
    costUsd: asNumber(findScalar(attributes, NAMES.cost)) ?? readLangfuseCost(attributes),
  };
}

function readStatedCounts(attributes: Attributes): StatedCounts {
  const langfuse = listLangfuseCounts(readLangfuseUsage(attributes));
  return {
    input: asNumber(findScalar(attributes, NAMES.input) ?? langfuse.input),
    output: asNumber(findScalar(attributes, NAMES.output) ?? langfuse.output),
    total: asNumber(findScalar(attributes, NAMES.tokens) ?? langfuse.total),
    cacheRead: readCount(findScalar(attributes, NAMES.cacheRead) ?? langfuse.cacheRead),
    cacheWrite: readCount(findScalar(attributes, NAMES.cacheWrite) ?? langfuse.cacheWrite),
    reasoning: readCount(findScalar(attributes, NAMES.reasoning) ?? langfuse.reasoning),
  };
}

const usesLangfuseCounts = (attributes: Attributes): boolean => findScalar(attributes, NAMES.input) === undefined;

/** Adds the cache and the reasoning if the source is known to omit them from the input and the output. */
function completeCounts(stated: StatedCounts, attributes: Attributes): Pick<Usage, 'input' | 'output'> {
  const { input, output, reasoning } = stated;
  const rules = findSpanRules(attributes);
  const cached = stated.cacheRead + stated.cacheWrite;
  const excludesCache =
    rules.excludesCache?.(attributes) === true ||
    (usesLangfuseCounts(attributes) && isAnthropicUsage(readLangfuseUsage(attributes))) ||
    (cached > readCount(input) && comesFrom(attributes, SEPARATE_CACHE));
  return {
    input: input !== undefined && excludesCache ? input + cached : input,
    output: reasoning > 0 && rules.excludesReasoning?.(attributes) ? (output ?? 0) + reasoning : output,
  };
}

function sumItems({ cacheRead, cacheWrite }: StatedCounts, attributes: Attributes): TokenUsage | undefined {
  if (!usesLangfuseCounts(attributes)) return undefined;
  const sums = sumLangfuseItems(readLangfuseUsage(attributes), cacheRead + cacheWrite);
  return sums && { ...sums, cacheRead, cacheWrite };
}

/** Returns undefined if the counts contradict each other, and nothing in the span explains that. */
function reconcile(
  stated: StatedCounts,
  completed: Pick<Usage, 'input' | 'output'>,
  attributes: Attributes,
): TokenUsage | undefined {
  const { cacheRead, cacheWrite, reasoning } = stated;
  const [input, output, total] = [completed.input, completed.output, stated.total].map(readCount);
  const cached = cacheRead + cacheWrite;
  if (input === 0) return total > 0 && total < output ? undefined : toTokenUsage({ output, reasoning });
  const excess = total === 0 ? 0 : total - readCount(stated.input) - readCount(stated.output);
  const isExplained = [0, cached, reasoning, cached + reasoning].includes(excess);
  if (!isExplained && excess > 0 && cached <= input && (output === 0 || comesFrom(attributes, LARGER_TOTAL))) {
    // The cache is part of the input here, so it must not explain any of the excess.
    return { ...toTokenUsage({ input, output, total, reasoning }), cacheRead, cacheWrite };
  }
  if (!isExplained || cached > Math.max(input, total - output)) return undefined;
  return toTokenUsage({ input, output, total, reasoning, cacheRead, cacheWrite });
}

/** Returns true if the span's output tokens are the sum of several answers. */
export function hasSeveralChoices(attributes: Attributes): boolean {
  if (requestsSeveralChoices(attributes)) return true;
  const hasSeveralReasons =
    attributes.has('gen_ai.completion.1.finish_reason') || (readFinishReasons(attributes)?.length ?? 0) > 1;
  return hasSeveralReasons && !findSpanRules(attributes).hasReasonsPerPart;
}
