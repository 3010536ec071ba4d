/** Holds a stream back until it has content, so that a failure before that point can go to another model. */
import { type RoutingMetadata } from './options';
import { type Outcome } from './report';
import { type Ending, type Part, type StreamPart } from './sdk-types';

/** These parts show the caller nothing that another model would contradict. */
const PREAMBLE = new Set(['stream-start', 'response-metadata', 'raw', 'ping', 'text-start', 'text-end']);
const MAX_PREAMBLE_PARTS = 1000;

export const addMetadata = <T extends Ending>(ending: T, secagg: RoutingMetadata): T => ({
  ...ending,
  providerMetadata: { ...ending.providerMetadata, secagg },
});

/** Providers invent the reason `other` if the connection closes before they receive a finish reason. */
const isCutOff = ({ finishReason }: Ending): boolean =>
  finishReason?.unified === 'error' || (finishReason?.unified === 'other' && finishReason.raw === undefined);

const createCutOffError = () => new Error('the stream ended before the model finished its answer');

/** Reads up to and including the first content. Throws the model's error if the stream fails before that. */
async function readPreamble(reader: ReadableStreamDefaultReader<StreamPart>): Promise<StreamPart[]> {
  const parts: StreamPart[] = [];
  try {
    while (parts.length < MAX_PREAMBLE_PARTS) {
      const { value: part } = await reader.read();
      if (part?.type === 'error') throw part.error;
      if (!part || (part.type === 'finish' && isCutOff(part))) throw createCutOffError();
      parts.push(part);
      if (!PREAMBLE.has(part.type) && part.delta !== '') break;
    }
    return parts;
  } catch (error) {
    reader.cancel().catch(() => undefined);
    throw error;
  }
}

/**
 * Resolves to an equivalent stream once `source` has produced content.
 * @param onEnd is called at most once, before the caller sees the end. It is not called if the caller cancels.
 */
export async function openStream(
  source: ReadableStream<StreamPart>,
  metadata: RoutingMetadata,
  onEnd: (outcome: Outcome) => void,
): Promise<ReadableStream<StreamPart>> {
  const reader = source.getReader();
  const preamble = await readPreamble(reader);
  const content: Part[] = [];
  let text = '';
  let responseId: string | undefined;
  let hasEnded = false;
  const end = (outcome: Outcome) => {
    if (!hasEnded) onEnd(outcome);
    hasEnded = true;
  };
  const observe = (part: StreamPart): StreamPart => {
    if (part.type === 'text-delta') text += part.delta;
    else if (part.type === 'tool-call' || part.type === 'file') content.push(part);
    else if (part.type === 'response-metadata') responseId = part.id ?? responseId;
    else if (part.type === 'error') end({ error: part.error });
    if (part.type !== 'finish') return part;
    const result = { ...part, content: [{ type: 'text', text }, ...content], response: { id: responseId } };
    end(isCutOff(part) ? { error: createCutOffError() } : { result });
    return addMetadata(part, metadata);
  };
  return new ReadableStream<StreamPart>({
    start: (controller) => preamble.forEach((part) => controller.enqueue(observe(part))),
    async pull(controller) {
      const { value: part } = await reader.read().catch((error: unknown) => {
        end({ error });
        throw error;
      });
      if (part) return controller.enqueue(observe(part));
      end({ error: createCutOffError() });
      controller.close();
    },
    cancel(reason) {
      hasEnded = true;
      return reader.cancel(reason);
    },
  });
}
