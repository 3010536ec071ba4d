/** Decides whether a span describes a call to a model that generates text. */
import { asNumber, asText, type JsonObject } from '../fields';
import { isCallType, nameUnknownOperation } from '../operations';
import { NAMES } from './conventions';
import { type Attributes, findScalar } from './format';
import { DECLARED_OPERATIONS, findSpanRules } from './instrumentations';

const OPERATION_NAMES = ['gen_ai.operation.name', 'llm.request.type'];
const OPERATIONS: ReadonlySet<string> = new Set([
  'chat',
  'text_completion',
  'generate_content',
  ...DECLARED_OPERATIONS,
]);

/** The paths on which Anthropic, Gemini, Vertex AI, Bedrock and OpenAI only count tokens. */
const TOKEN_COUNT_PATH = /(?:\/count[_-]tokens(?::rawPredict)?|:countTokens|\/responses\/input_tokens)\/?$/;

const generatesText = (operation: string): boolean => OPERATIONS.has(operation) || isCallType(operation);

/** Returns false for spans of embeddings, agents, tools and workflows, which may also name a model and a provider. */
export const isModelCall = (span: JsonObject, attributes: Attributes): boolean =>
  hasKindOfModelCall(attributes) &&
  !countsTokens(attributes) &&
  !findSpanRules(attributes).isAuxiliary?.(span, attributes);

/** agentgateway gives such a request the operation `chat`, and its tracer can have any name. */
function countsTokens(attributes: Attributes): boolean {
  const [path] = asText(findScalar(attributes, ['http.path', 'url.path']))?.split('?', 1) ?? [''];
  return TOKEN_COUNT_PATH.test(path) && !asNumber(findScalar(attributes, NAMES.output));
}

function hasKindOfModelCall(attributes: Attributes): boolean {
  const kind = attributes.get('openinference.span.kind');
  if (kind !== undefined) return kind === 'LLM';
  // The span of `generateText` covers all steps and retries. Each call to the provider has a child span.
  const vercelOperation = attributes.get('ai.operationId');
  if (typeof vercelOperation === 'string') return /\.do(Generate|Stream)$/.test(vercelOperation);
  const operation = findScalar(attributes, OPERATION_NAMES);
  if (operation !== undefined) return typeof operation === 'string' && generatesText(operation);
  if (attributes.has('traceloop.span.kind') || findScalar(attributes, NAMES.model) === undefined) return false;
  return (
    attributes.get('langfuse.observation.type') === 'generation' ||
    findScalar(attributes, ['gen_ai.system', ...NAMES.output]) !== undefined
  );
}

/** Returns the operation of a skipped span if the node does not know it, and the span has a model and output tokens. */
export function findUnknownOperation(attributes: Attributes): string | undefined {
  const operation = asText(findScalar(attributes, OPERATION_NAMES));
  if (operation === undefined || generatesText(operation)) return undefined;
  const hasOutput = (asNumber(findScalar(attributes, NAMES.output)) ?? 0) > 0;
  return hasOutput && findScalar(attributes, NAMES.model) !== undefined ? nameUnknownOperation(operation) : undefined;
}
