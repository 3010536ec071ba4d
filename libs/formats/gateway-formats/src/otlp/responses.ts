/** Encodes the responses that OpenTelemetry exporters expect. */
import { type SecaggError } from '@secagg/schema';
import { type IngestAnswer } from '@secagg/schema/internal/ingest-answer';
import { problems } from '@secagg/schema/internal/problems';
import { type Signal } from './format';

interface PartialSuccess {
  readonly rejected: number;
  readonly errorMessage: string;
}

/** Summarises the rejected items for the exporter. Items that are not model calls are skipped, not rejected. */
export function partialSuccess({ rejected, rejected_not_listed: more = 0 }: IngestAnswer): PartialSuccess | undefined {
  const [first] = rejected;
  if (first === undefined) return undefined;
  return { rejected: rejected.length + more, errorMessage: `item ${first.index}: ${first.code}: ${first.message}` };
}

/** Encodes the export response, which the specification requires to be empty if every item was accepted. */
export function encodeResponse(partial?: PartialSuccess): Uint8Array {
  if (!partial) return new Uint8Array();
  const inner = encodeMessage(partial.rejected, partial.errorMessage);
  return Buffer.concat([Buffer.from([0x0a, ...varint(inner.length)]), inner]);
}

/**
 * Encodes a message with a number in field 1 and a string in field 2, the shape of every response here. This avoids
 * loading the protobuf library, which uses 5 MB and which most nodes never need.
 */
function encodeMessage(number: number, text: string): Uint8Array {
  const bytes = Buffer.from(text);
  return Buffer.concat([Buffer.from([0x08, ...varint(number), 0x12, ...varint(bytes.length)]), bytes]);
}

const varint = (value: number): number[] =>
  value < 0x80 ? [value] : [(value % 0x80) + 0x80, ...varint(Math.floor(value / 0x80))];

type JsonResponse = IngestAnswer & {
  /** It has the count of rejected items under the signal's own name, such as `rejectedSpans`. */
  readonly partialSuccess?: { readonly [countName: string]: string; readonly errorMessage: string };
};

/** Builds the JSON response, in which 64-bit integers are strings. Exporters ignore the additional ingest counts. */
export const jsonResponse = ({ rejected }: Signal, answer: IngestAnswer, partial?: PartialSuccess): JsonResponse => ({
  ...(partial ? { partialSuccess: { [rejected]: String(partial.rejected), errorMessage: partial.errorMessage } } : {}),
  ...answer,
});

const PROTOBUF_TYPE = 'application/x-protobuf';

/** Maps HTTP statuses to gRPC codes. Any other status becomes 13 (INTERNAL). */
const RPC_CODES: Readonly<Partial<Record<number, number>>> = {
  400: 3,
  401: 16,
  403: 7,
  404: 5,
  408: 4,
  413: 8,
  422: 3,
  429: 8,
  503: 14,
};

export function statusBody({ code, message }: SecaggError, requestType: string) {
  const status = { code: RPC_CODES[problems[code].status] ?? 13, message: `${code}: ${message}` };
  if (!requestType.startsWith(PROTOBUF_TYPE)) return { type: 'application/json', body: JSON.stringify(status) };
  return { type: PROTOBUF_TYPE, body: encodeMessage(status.code, status.message) };
}
