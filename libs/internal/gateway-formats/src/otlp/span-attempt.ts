/**
 * Identifies the spans that the Vercel AI SDK exports for the attempts of one step.
 *
 * A shared parent span is not enough to link attempts, because in `ai` 6 the siblings include all steps of a tool loop.
 */
import { hash } from 'node:crypto';
import { type JsonObject } from '../fields';
import { type CallAttempt, type CallTimes } from '../rows';
import { isFromAi7 } from './conventions';
import { type Attributes, hexId, readStructure } from './format';
import { hasError } from './span-outcome';

const PROMPT = 'ai.prompt.messages';

/** Returns undefined for other instrumentations, because their sibling spans are separate calls. */
export function readAttempt(span: JsonObject, attributes: Attributes, times: CallTimes): CallAttempt | undefined {
  const hasStepSpan = isFromAi7(attributes);
  if (!hasStepSpan && !attributes.has('ai.operationId')) return undefined;
  const [trace, parent] = [hexId(span.traceId), hexId(span.parentSpanId)];
  if (trace === undefined || parent === undefined) return undefined;
  const callId = `${trace}/${parent}`;
  if (hasStepSpan) return { callId, ...times };
  // Before `ai` 7, all steps have the same parent. Their prompts differ, unless they were omitted or truncated.
  const prompt = readStructure(attributes, PROMPT);
  if (!Array.isArray(prompt)) return { callId, ...times, sequence: hasError(span, attributes) ? 'error' : 'answer' };
  return { callId: `${callId}/${hash('sha256', JSON.stringify(prompt))}`, ...times };
}
