/** Reads the user's messages from the request formats of the common LLM APIs. */
import { stripAgentWrappers } from './agent-wrappers';

/** These limits bound the number of classifications per request. The opening usually contains the original request. */
const MAX_RECENT_MESSAGES = 8;
const MAX_OPENING_MESSAGES = 3;

/** Yields the user's words from the most recent and the opening messages, latest first. Skips messages with none. */
export function* readUserMessages(request: unknown): Generator<string> {
  const messages = Array.isArray(request) ? (request as unknown[]) : [request];
  let unread = messages.length;
  for (let count = 0; unread > 0 && count < MAX_RECENT_MESSAGES;) {
    const text = readUserWords(messages[--unread]);
    if (text === '') continue;
    count += 1;
    yield text;
  }
  const opening: string[] = [];
  for (let i = 0; i < unread && opening.length < MAX_OPENING_MESSAGES; i++) {
    const text = readUserWords(messages[i]);
    if (text !== '') opening.unshift(text);
  }
  yield* opening;
}

function readUserWords(message: unknown): string {
  const text = readText(message);
  return text === '' ? '' : stripAgentWrappers(text);
}

/** Returns the text of a user message or of a plain string, and `''` for any other value. */
function readText(message: unknown): string {
  if (typeof message === 'string') return message;
  const { role, content, parts } = asRecord(message);
  if (role !== 'user') return '';
  // OpenTelemetry uses `parts` instead of `content`, and `content` instead of `text`.
  const body = content ?? parts;
  if (typeof body === 'string') return body;
  if (!Array.isArray(body)) return '';
  let result = '';
  for (const part of body as unknown[]) {
    const fields = asRecord(part);
    const text = fields.text ?? fields.content;
    if (typeof text === 'string' && (fields.type === 'text' || fields.type === 'input_text')) result += `${text}\n`;
  }
  return result;
}

const asRecord = (value: unknown): Partial<Record<string, unknown>> =>
  typeof value === 'object' && value !== null ? value : {};
