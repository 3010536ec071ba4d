/** Determines what a call needs, and which models can handle it. */
import { type Candidate } from './options';
import { type CallOptions, type Part } from './sdk-types';

type Capability = 'tools' | 'images' | 'files' | 'structuredOutput' | 'reasoning';

export interface Needs {
  readonly capabilities: ReadonlySet<Capability>;
  /** An estimate, because tokenisers differ between models. */
  readonly inputTokens: number;
}

/** A rough allowance for an image or file. Its size in bytes is a poor predictor of its token count. */
const MEDIA_TOKENS = 1000;
const BYTES_PER_TOKEN = 4;
/** Code and JSON have about three bytes per token, so leave a margin in the context window. */
const CONTEXT_MARGIN = 4 / 3;

const encoder = new TextEncoder();

/** The provider options that configure reasoning for OpenAI and compatible APIs, Anthropic, Google and Bedrock. */
const REASONING_OPTIONS = ['reasoningEffort', 'reasoning', 'thinking', 'effort', 'thinkingConfig', 'reasoningConfig'];
const REASONING_OFF: readonly unknown[] = [undefined, null, false, 0, 'none', 'disabled', 'provider-default'];

function requestsReasoning({ reasoning, providerOptions = {} }: CallOptions): boolean {
  const settings = Object.values(providerOptions).flatMap((options) =>
    REASONING_OPTIONS.map((name) => options?.[name]),
  );
  return [reasoning, ...settings].some((setting) => {
    const { type, thinkingBudget, enabled, effort } = Object(setting) as Record<string, unknown>;
    return !REASONING_OFF.includes(type ?? thinkingBudget ?? enabled ?? effort ?? setting);
  });
}

export function measureNeeds(call: CallOptions): Needs {
  const { prompt, tools = [], responseFormat } = call;
  const capabilities = new Set<Capability>();
  let inputTokens = 0;
  const addText = (value: unknown) => {
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    inputTokens += encoder.encode(text ?? '').length / BYTES_PER_TOKEN;
  };
  const addPart = ({ type, text, input, output, mediaType }: Part): void => {
    if (/^(file|image)/.test(type)) {
      capabilities.add(type.startsWith('image') || mediaType?.startsWith('image') ? 'images' : 'files');
      inputTokens += MEDIA_TOKENS;
    } else if (output?.type === 'content') (output.value as Part[]).forEach(addPart);
    else addText(text ?? input ?? output?.value);
  };
  for (const { content } of prompt) {
    if (typeof content === 'string') addText(content);
    else content.forEach(addPart);
  }
  if (tools.length > 0) capabilities.add('tools');
  tools.forEach(addText);
  if (responseFormat?.schema) capabilities.add('structuredOutput');
  addText(responseFormat?.schema);
  if (requestsReasoning(call)) capabilities.add('reasoning');
  return { capabilities, inputTokens: Math.ceil(inputTokens) };
}

/**
 * Prefers models that declare every required capability, then those not declared to lack any. If no model qualifies,
 * all remain, because the declarations may be wrong and the provider gives the caller a clear error.
 */
export function filterCapable(candidates: readonly Candidate[], needs: Needs, outputTokens = 0): readonly Candidate[] {
  const contextTokens = needs.inputTokens * CONTEXT_MARGIN + outputTokens;
  const select = (assumed: boolean) =>
    candidates.filter(
      (candidate) =>
        contextTokens <= (candidate.contextTokens ?? Infinity) &&
        outputTokens <= (candidate.maxOutputTokens ?? Infinity) &&
        [...needs.capabilities].every((capability) => candidate[capability] ?? assumed),
    );
  return [select(false), select(true)].find(({ length }) => length > 0) ?? candidates;
}
