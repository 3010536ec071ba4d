import { SecaggError, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { backoffDelay, defaultBackoff, pause, waitAfter } from '../http/backoff';
import { CALL_OPTIONS, checkCall } from '../http/options';
import { cbor } from '../http/service-client';
import { type CallOptions, type Transport } from '../http/transport';

export const OPERATOR_ATTEMPTS = 6;

/**
 * Sends an operator request with a single-use nonce, retrying on transient failures. Returns undefined if a retry is
 * rejected as a duplicate, which means that an earlier attempt succeeded and its response was lost.
 */
export async function sendOperatorRequest(
  transport: Transport,
  path: string,
  request: Signed,
  maxBytes: number,
  call: CallOptions = {},
): Promise<Uint8Array | undefined> {
  checkCall(call, CALL_OPTIONS);
  const { attempts = OPERATOR_ATTEMPTS } = call;
  const send = () =>
    transport.send(
      { method: 'POST', path, body: signedMessage.encode(request), headers: cbor, maxBytes, idempotent: true },
      { timeoutMs: 30_000, ...call, attempts: 1 },
    );
  for (let attempt = 1; ; attempt++) {
    try {
      return (await send()).body;
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (error.code === 'duplicate' && attempt > 1) return undefined;
      if (attempt >= attempts || !['unavailable', 'overloaded'].includes(error.code)) throw error;
      // eslint-disable-next-line no-restricted-properties -- jitter
      await pause(waitAfter(error, backoffDelay(defaultBackoff, attempt, Math.random()), Math.random()), call.signal);
    }
  }
}
