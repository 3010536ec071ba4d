/** The response messages for exporters, as defined by opentelemetry-proto and google.rpc.Status. */
import protobuf, { type Type } from 'protobufjs';

const { root } = protobuf.parse(
  `
  syntax = "proto3";

  message RpcStatus { int32 code = 1; string message = 2; }
  message ExportTraceServiceResponse { ExportTracePartialSuccess partial_success = 1; }
  message ExportTracePartialSuccess { int64 rejected_spans = 1; string error_message = 2; }
  message ExportLogsServiceResponse { ExportLogsPartialSuccess partial_success = 1; }
  message ExportLogsPartialSuccess { int64 rejected_log_records = 1; string error_message = 2; }
  `,
);

export const answerType = (name: string): Type => root.lookupType(name);
