/**
 * Serves the mock provider's behaviours in Gemini's `generateContent` and Interactions APIs, and in Bedrock's Converse
 * API. These APIs have their own error types and stream framing, and only the recordings of span sources need them.
 */
import { randomUUID } from 'node:crypto';
import { createServer, type ServerResponse } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { type Behaviour } from '@secagg/mock-services/provider';
import { listen } from '@secagg/test-support/ports';

export type CloudApi = 'gemini' | 'bedrock';

export interface CloudResponse {
  /** The supported faults are `hang`, `stall`, `cut`, `disconnect` and `error_event`. */
  readonly behaviour: Behaviour;
  /** The provider's own finish reason or error type. By default, an answer ends normally. Interactions ignore it. */
  readonly code?: string | undefined;
}

/** One answer in both of its forms. A fault replaces the `end` of the stream. */
interface Answer {
  readonly whole: object;
  readonly streamType: string;
  readonly content: readonly (string | Buffer)[];
  readonly end: readonly (string | Buffer)[];
  readonly error: string | Buffer;
}

interface InteractionRequest {
  readonly model: string;
  readonly stream?: boolean;
}

const JSON_TYPE = { 'content-type': 'application/json' };

/** @param respond receives the body of each request */
export async function startCloudProvider(
  respond: (body: string) => Promise<CloudResponse>,
): Promise<{ readonly url: string; close(): void }> {
  const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
    if (request.method !== 'POST') return void response.writeHead(404).end();
    void readText(request).then(async (body) => sendResponse(request.url ?? '', body, response, await respond(body)));
  });
  const close = (): void => {
    server.close();
    server.closeAllConnections();
  };
  return { url: await listen(server), close };
}

function sendResponse(path: string, body: string, response: ServerResponse, { behaviour, code }: CloudResponse): void {
  const api = path.startsWith('/model/') ? 'bedrock' : 'gemini';
  // Only the Interactions API has the model and the choice of a stream in the body instead of the path.
  const interaction = /\/interactions\b/.test(path) ? (JSON.parse(body) as InteractionRequest) : undefined;
  const type = interaction ? undefined : code;
  if (typeof behaviour === 'number') return sendError(api, response, { status: behaviour, message: 'Failed' }, type);
  if (typeof behaviour === 'object' && 'status' in behaviour) return sendError(api, response, behaviour, type);
  const [text, fault] = typeof behaviour === 'string' ? [behaviour] : ['The beginning', behaviour.fault];
  if (fault === 'hang') return;
  const build = api === 'gemini' ? buildGeminiAnswer : buildBedrockAnswer;
  const answer = interaction ? buildInteraction(interaction, text) : build(text, code);
  const isStream = interaction?.stream ?? /:streamGenerateContent|\/converse-stream$/.test(path);
  if (!isStream) return void response.writeHead(200, JSON_TYPE).end(JSON.stringify(answer.whole));
  response.writeHead(200, { 'content-type': answer.streamType });
  const end = fault === undefined ? answer.end : fault === 'error_event' ? [answer.error] : [];
  for (const event of [...answer.content, ...end]) response.write(event);
  // Ending the socket sends the content, but not the final chunk of the HTTP body.
  if (fault === 'disconnect') setImmediate(() => response.socket?.end());
  else if (fault !== 'stall') response.end();
}

function sendError(
  api: CloudApi,
  response: ServerResponse,
  { status, message }: { readonly status: number; readonly message: string },
  type = '',
): void {
  const body = api === 'gemini' ? { error: { code: status, message, status: type } } : { message };
  const headers = api === 'gemini' ? JSON_TYPE : { ...JSON_TYPE, 'x-amzn-errortype': type };
  response.writeHead(status, headers).end(JSON.stringify(body));
}

interface GeminiCandidate {
  readonly content: { readonly role: string; readonly parts?: readonly { readonly text: string }[] };
  readonly finishReason?: string;
}

interface GeminiResponse {
  readonly candidates: readonly (GeminiCandidate & { readonly index: number })[];
  readonly usageMetadata: {
    readonly promptTokenCount: number;
    readonly candidatesTokenCount?: number;
    readonly totalTokenCount: number;
  };
  readonly responseId: string;
}

/** Gemini omits the parts and the output tokens of an empty answer. */
function buildGeminiAnswer(text: string, finishReason = 'STOP'): Answer {
  const responseId = randomUUID();
  const content = { role: 'model', ...(text && { parts: [{ text }] }) };
  const usageMetadata = {
    promptTokenCount: 20,
    ...(text && { candidatesTokenCount: 10 }),
    totalTokenCount: text ? 30 : 20,
  };
  const build = (candidate: GeminiCandidate): GeminiResponse => ({
    candidates: [{ index: 0, ...candidate }],
    usageMetadata,
    responseId,
  });
  const encode = (event: object): string => `data: ${JSON.stringify(event)}\r\n\r\n`;
  return {
    whole: build({ content, finishReason }),
    streamType: 'text/event-stream',
    content: text ? [encode(build({ content }))] : [],
    end: [encode(build({ content: { role: 'model' }, finishReason }))],
    error: encode({ error: { code: 503, message: 'Overloaded', status: 'UNAVAILABLE' } }),
  };
}

/** An interaction counts its thoughts separately from its output. */
function buildInteraction({ model }: InteractionRequest, text: string): Answer {
  const outputTokens = text ? 6 : 0;
  const usage = {
    total_input_tokens: 20,
    total_output_tokens: outputTokens,
    total_thought_tokens: 4,
    total_tokens: 24 + outputTokens,
  };
  const head = { id: `v1_${randomUUID()}`, object: 'interaction', model };
  const completed = { ...head, status: 'completed', usage };
  const part = { type: 'text', text };
  const encode = (type: string, event: object): string =>
    `event: ${type}\ndata: ${JSON.stringify({ event_type: type, ...event })}\n\n`;
  return {
    whole: { ...completed, steps: [{ type: 'model_output', content: text ? [part] : [] }] },
    streamType: 'text/event-stream',
    content: [
      encode('interaction.created', { interaction: { ...head, status: 'in_progress' } }),
      encode('step.start', { index: 0, step: { type: 'model_output' } }),
      ...(text ? [encode('step.delta', { index: 0, delta: part })] : []),
    ],
    end: [encode('step.stop', { index: 0 }), encode('interaction.completed', { interaction: completed })],
    error: encode('error', { error: { code: 'service_unavailable', message: 'Overloaded' } }),
  };
}

/** Bedrock bills a few tokens even for an empty answer. */
function buildBedrockAnswer(text: string, stopReason = 'end_turn'): Answer {
  const outputTokens = text ? 10 : 3;
  const metadata = {
    usage: { inputTokens: 20, outputTokens, totalTokens: 20 + outputTokens },
    metrics: { latencyMs: 1 },
  };
  const block = { contentBlockIndex: 0 };
  return {
    whole: { output: { message: { role: 'assistant', content: text ? [{ text }] : [] } }, stopReason, ...metadata },
    streamType: 'application/vnd.amazon.eventstream',
    content: [
      encodeAwsEvent('messageStart', { role: 'assistant' }),
      ...(text ? [encodeAwsEvent('contentBlockDelta', { ...block, delta: { text } })] : []),
    ],
    end: [
      ...(text ? [encodeAwsEvent('contentBlockStop', block)] : []),
      encodeAwsEvent('messageStop', { stopReason }),
      encodeAwsEvent('metadata', metadata),
    ],
    error: encodeAwsEvent('modelStreamErrorException', { message: 'The model failed.' }, 'exception'),
  };
}

const STRING_HEADER = 7;

/** Encodes one message of an AWS event stream: two lengths and their checksum, headers, payload and checksum. */
function encodeAwsEvent(name: string, payload: object, kind: 'event' | 'exception' = 'event'): Buffer {
  const fields = { ':message-type': kind, [`:${kind}-type`]: name, ':content-type': 'application/json' };
  const headers = Buffer.concat(
    Object.entries(fields).map(([key, value]) =>
      Buffer.from([key.length, ...Buffer.from(key), STRING_HEADER, 0, value.length, ...Buffer.from(value)]),
    ),
  );
  const message = Buffer.concat([Buffer.alloc(12), headers, Buffer.from(JSON.stringify(payload)), Buffer.alloc(4)]);
  message.writeUInt32BE(message.length, 0);
  message.writeUInt32BE(headers.length, 4);
  message.writeUInt32BE(crc32(message.subarray(0, 8)), 8);
  message.writeUInt32BE(crc32(message.subarray(0, -4)), message.length - 4);
  return message;
}
