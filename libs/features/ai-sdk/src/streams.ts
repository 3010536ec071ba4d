/** Holds a stream back until it has content, so that a failure before that point can go to another model. */
import { type Attempt } from './attempt';
import { findFinishError } from './failures';
import { type RoutingMetadata } from './options';
import { type Ending, type GenerateResult, type Part, type StreamPart } from './sdk-types';

/** These parts show the caller nothing that another model would contradict. */
const WITHOUT_CONTENT = new Set([
  ...['stream-start', 'response-metadata', 'raw', 'ping', 'error', 'finish'],
  ...['text-start', 'text-end', 'reasoning-start', 'reasoning-end'],
]);
/** These parts of an answer arrive in one piece. Only `ai` 7 has `custom` and `reasoning-file`. */
const WHOLE_PARTS = new Set(['tool-call', 'file', 'custom', 'reasoning-file']);
const MAX_PREAMBLE_PARTS = 1000;

export const addMetadata = <T extends Ending>(ending: T, secagg: RoutingMetadata): T => ({
  ...ending,
  providerMetadata: { ...ending.providerMetadata, secagg },
});

const isContent = (part: StreamPart): boolean => !WITHOUT_CONTENT.has(part.type) && part.delta !== '';

const createCutOffError = () => new Error('the stream ended before the model finished its answer');

/** Reads up to and including the first content. Throws the model's error if the stream fails before that. */
async function readPreamble(reader: ReadableStreamDefaultReader<StreamPart>, attempt: Attempt): Promise<StreamPart[]> {
  const parts: StreamPart[] = [];
  try {
    while (parts.length < MAX_PREAMBLE_PARTS) {
      const { value: part } = await reader.read();
      if (!part) throw createCutOffError();
      if (part.type === 'error') throw part.error;
      if (part.type === 'reasoning-start') attempt.recordReasoningStart();
      const error = part.type === 'finish' ? findFinishError(part, false) : undefined;
      if (error) throw error;
      parts.push(part);
      if (part.type === 'finish' || isContent(part)) break;
    }
    return parts;
  } catch (error) {
    reader.cancel().catch(() => undefined);
    throw error;
  }
}

/** Assembles the result that a call without streaming would have returned, except for the text of the reasoning. */
class ResultBuilder {
  private readonly blocks = new Map<string, Part>();
  private readonly otherParts: Part[] = [];
  private responseId: string | undefined;

  add(part: StreamPart): void {
    const type = /^(text|reasoning)-(start|delta|end)$/.exec(part.type)?.[1];
    if (type) {
      const key = `${type} ${part.id}`;
      const block = this.blocks.get(key);
      const text = `${block?.text ?? ''}${type === 'text' ? (part.delta ?? '') : ''}`;
      this.blocks.set(key, { type, text, providerMetadata: part.providerMetadata ?? block?.providerMetadata });
    } else if (WHOLE_PARTS.has(part.type)) this.otherParts.push(part);
    else if (part.type === 'response-metadata') this.responseId = part.id ?? this.responseId;
  }

  build(ending: Ending): GenerateResult {
    return { ...ending, content: [...this.blocks.values(), ...this.otherParts], response: { id: this.responseId } };
  }
}

/**
 * Resolves to an equivalent stream once `source` has produced content. The attempt finishes before the caller sees the
 * end of the stream.
 */
export async function openStream(
  source: ReadableStream<StreamPart>,
  metadata: RoutingMetadata,
  attempt: Attempt,
): Promise<ReadableStream<StreamPart>> {
  const reader = source.getReader();
  const preamble = await readPreamble(reader, attempt);
  const builder = new ResultBuilder();
  const fail = (error: unknown) => attempt.finish({ kind: 'failed', error });
  // True from the arrival of content until the next read. The time that a slow caller spends in between is not silence.
  let isCallerBusy = false;
  const observe = (part: StreamPart): StreamPart => {
    builder.add(part);
    isCallerBusy = isContent(part);
    if (isCallerBusy) attempt.recordContent();
    if (part.type === 'error') fail(part.error);
    if (part.type !== 'finish') return part;
    // Providers for `ai` 6 report `other` without a raw reason if the connection closes early.
    const error = findFinishError(part, part.finishReason?.raw !== undefined);
    attempt.finish(error ? { kind: 'failed', error } : { kind: 'answered', result: builder.build(part) });
    return addMetadata(part, metadata);
  };
  const recordCallerReturn = () => {
    if (isCallerBusy) attempt.recordContent();
    isCallerBusy = false;
  };
  return new ReadableStream<StreamPart>({
    start: (controller) => preamble.forEach((part) => controller.enqueue(observe(part))),
    async pull(controller) {
      recordCallerReturn();
      const { value: part } = await reader.read().catch((error: unknown) => {
        fail(error);
        throw error;
      });
      if (part) return controller.enqueue(observe(part));
      fail(createCutOffError());
      controller.close();
    },
    cancel(reason) {
      recordCallerReturn();
      attempt.finish({ kind: 'abandoned' });
      return reader.cancel(reason);
    },
  });
}
