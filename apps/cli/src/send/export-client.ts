/** The requests with which `secagg send` reports to a node. */
import { hash } from 'node:crypto';
import { RouterNodeClient, type SignalReceipt } from '@secagg/client';
import { type ExportAnswer, exportAnswerSchema } from '@secagg/client/internal/router-node/replies';
import { json, MAX_JSON_BYTES, parseJson } from '@secagg/coordinator-api/http/service-client';
import { signalReceiptSchema } from '@secagg/coordinator-api/signal-status';

/** Every request can be repeated, because the node recognises what it has already accepted. */
export class ExportClient extends RouterNodeClient {
  /** @param lines one call per line. Without any, the node only checks that it accepts exports. */
  async postCalls(lines: Uint8Array): Promise<ExportAnswer> {
    const { body } = await this.transport.send({
      method: 'POST',
      path: '/v1/exported-calls',
      headers: { 'content-type': 'application/x-ndjson' },
      body: lines,
      maxBytes: MAX_JSON_BYTES,
      idempotent: true,
    });
    return parseJson(exportAnswerSchema, body);
  }

  async putSignal(signal: string): Promise<SignalReceipt> {
    const { body } = await this.transport.send({
      method: 'PUT',
      path: '/v1/signal',
      query: { exported: 'true' },
      headers: { ...json, prefer: 'return=representation', 'idempotency-key': hash('sha256', signal) },
      body: signal,
      maxBytes: MAX_JSON_BYTES,
      idempotent: true,
    });
    return parseJson(signalReceiptSchema, body);
  }
}
