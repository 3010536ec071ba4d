/** Derives from a prompt what the node needs to detect the task and to keep a conversation on one model. */
import { type CallOptions, type Message, type Part } from './sdk-types';

export interface Conversation {
  /** A digest of the opening user messages. */
  readonly opening: string;
  readonly first_turn: boolean;
  /** Identifies the model's earlier replies, oldest first. */
  readonly continues: readonly string[];
  readonly session?: string;
}

const RECENT_REPLIES = 8;
const MAX_IDS = 64;
const MAX_ID_LENGTH = 4096;
const EXCERPT_END = 2000;

const listParts = ({ content }: Message): readonly Part[] =>
  typeof content === 'string' ? [{ type: 'text', text: content }] : content;

const joinText = (parts: readonly Part[], separator = ''): string =>
  parts
    .flatMap(({ type, text }) => (type === 'text' ? [text] : []))
    .join(separator)
    .trim();

async function digest(...texts: string[]): Promise<string> {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(JSON.stringify(texts)));
  return btoa(String.fromCharCode(...new Uint8Array(hash)));
}

const filterIds = (ids: readonly (string | undefined)[]): string[] =>
  ids.filter((id): id is string => !!id && id.length <= MAX_ID_LENGTH).slice(-MAX_IDS);

/** Identifies a reply, both in a result and when a later prompt repeats it. */
export async function listReplyIds(parts: readonly Part[], opening: string, responseId?: string): Promise<string[]> {
  const text = joinText(parts);
  const toolCallIds = parts.map(({ type, toolCallId }) => (type === 'tool-call' ? toolCallId : undefined));
  return filterIds([text && (await digest(opening, text)), ...toolCallIds, responseId]);
}

/** Returns false for signed, encrypted or stored reasoning, which only the model that produced it can continue. */
export function isPortable({ type, providerMetadata = {} }: Part): boolean {
  const fields = Object.values(providerMetadata).flatMap((metadata) => Object.keys(metadata ?? {}));
  return type === 'reasoning' ? fields.length === 0 : !fields.some((field) => /signature|encrypted/i.test(field));
}

/** Returns the id of the response, stored by the provider, that the call continues. */
export function findPreviousResponseId({ providerOptions = {} }: CallOptions): string | undefined {
  return Object.values(providerOptions)
    .map((options) => options?.previousResponseId)
    .find((id) => typeof id === 'string');
}

/** Returns true if the prompt has a tool's result after the model's last message. */
export const followsToolResult = ({ prompt }: CallOptions): boolean =>
  prompt.filter(({ role }) => role === 'tool' || role === 'assistant').at(-1)?.role === 'tool';

export async function identifyConversation(call: CallOptions, session: string | undefined): Promise<Conversation> {
  // System messages are omitted, because many applications put the current time in them.
  const turns = call.prompt.filter(({ role }) => role !== 'system');
  const firstReply = turns.findIndex(({ role }) => role !== 'user');
  const openingTurns = firstReply < 0 ? turns : turns.slice(0, Math.max(1, firstReply));
  const opening = await digest(...openingTurns.map((turn) => joinText(listParts(turn))));
  const replies = turns.filter(({ role }) => role === 'assistant').slice(-RECENT_REPLIES);
  const replyIds = await Promise.all(replies.map((reply) => listReplyIds(listParts(reply), opening)));
  const continues = filterIds([...replyIds.flat(), findPreviousResponseId(call)]);
  return { opening, first_turn: firstReply < 0 && continues.length === 0, continues, session };
}

/** Returns both ends of the first three and the last eight user messages. */
export function excerptUserMessages({ prompt }: CallOptions): Message[] {
  return prompt
    .filter(({ role }) => role === 'user')
    .filter((_, index, { length }) => index < 3 || index >= length - 8)
    .map((message) => joinText(listParts(message), '\n'))
    .map((text) => ({
      role: 'user',
      content: text.length <= 2 * EXCERPT_END ? text : `${text.slice(0, EXCERPT_END)}\n${text.slice(-EXCERPT_END)}`,
    }));
}
