import { encodeResponse, statusBody } from '@secagg/gateway-formats/otlp/responses';
import { type ProblemCode, SecaggError } from '@secagg/schema';
import { answerType } from '../support/otlp-responses';

it.each<[ProblemCode, number]>([
  ['malformed', 3],
  ['bad_token', 16],
  ['overloaded', 8],
  ['unavailable', 14],
  ['internal', 13],
])("encodes %s as a google.rpc.Status in the request's encoding", (code, rpc) => {
  const error = new SecaggError(code, 'so it is');
  const status = { code: rpc, message: `${code}: so it is` };
  const type = answerType('RpcStatus');
  const { type: media, body } = statusBody(error, 'application/x-protobuf; charset=utf-8');
  expect([media, type.toObject(type.decode(body as Uint8Array))]).toEqual(['application/x-protobuf', status]);
  const json = statusBody(error, 'application/json');
  expect([json.type, JSON.parse(json.body as string)]).toEqual(['application/json', status]);
});

it.each([1, 127, 128, 300, 5_000_000_000])(
  'encodes a partial success with %d rejected items in protobuf',
  (rejected) => {
    const errorMessage = `item 0: ${'é'.repeat(100)}`;
    const type = answerType('ExportTraceServiceResponse');
    const { partialSuccess } = type.toObject(type.decode(encodeResponse({ rejected, errorMessage })), {
      longs: Number,
    });
    expect(partialSuccess).toEqual({ rejectedSpans: rejected, errorMessage });
    expect(encodeResponse()).toHaveLength(0);
  },
);
