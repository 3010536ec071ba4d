/** States who may call each operation that can change state (docs/design/adr/0334-only-the-owner-changes-its-choices.md). */
import { type Operation } from '@secagg/http/operation';
import { problemReply } from '@secagg/http/problem';
import { SecaggError } from '@secagg/schema';
import { OWNER_PROOF_HEADER } from '@secagg/schema/internal/messages/owner-proof';
import * as z from 'zod';
import { type OwnerProofs } from '../secrets/owner-proofs';

/**
 * - `anyone` needs no token, because the operation checks a login's credentials itself.
 * - `gateway` needs the node's token.
 * - `owner` also needs a signature by the node's identity key. Choose it if the operation changes the owner's keys or
 *   choices.
 */
type Caller = 'anyone' | 'gateway' | 'owner';

const CALLERS: Readonly<Record<string, Caller | undefined>> = {
  'post-consent': 'owner',

  // The gateway's own data.
  'post-observations': 'gateway',
  'post-exported-calls': 'gateway',
  'post-litellm': 'gateway',
  'post-scores': 'gateway',
  'post-traces': 'gateway',
  'post-logs': 'gateway',
  'put-signal': 'gateway',
  'put-vector': 'gateway',
  'post-warnings': 'gateway',
  'post-rank': 'gateway',
  // A preview, which stores nothing.
  'post-names': 'gateway',
  // Documents whose own signatures the node verifies.
  'put-fleet': 'gateway',
  'put-freshness': 'gateway',
  'post-decisions': 'gateway',

  'post-session': 'anyone',
  'post-login': 'anyone',
  'delete-session': 'anyone',
};

const MAX_OWNER_BODY_BYTES = 32 * 1024;

/**
 * Enforces the callers of an operation. The server checks the token.
 * @throws Error if an operation other than a GET is not listed, or if its `withoutLogin` contradicts the list
 */
export function restrictCallers(operation: Operation, proofs: OwnerProofs): Operation {
  if (operation.method === 'get') return operation;
  const caller = CALLERS[operation.id];
  if (caller === undefined || (caller === 'anyone') !== (operation.withoutLogin === true))
    throw new Error(`state who may call the operation ${operation.id} in routes/callers.ts`);
  return caller === 'owner' ? requireOwner(operation, proofs) : operation;
}

const requireOwner = (operation: Operation, proofs: OwnerProofs): Operation => ({
  ...operation,
  headers: {
    ...operation.headers,
    'Secagg-Owner-Proof': z.string().optional().describe("signs the challenge and the request with the node's key"),
  },
  replies: { ...operation.replies, 403: "The owner's proof is missing or invalid. The problem has a `challenge`" },
  async handle(call) {
    const body = await call.body(MAX_OWNER_BODY_BYTES);
    const reject = (problem: string) => new SecaggError('wrong_role', problem, { challenge: proofs.getChallenge() });
    const header = call.headers[OWNER_PROOF_HEADER];
    // The owner also requests its challenge in this way, so the rejection does not count as a failure.
    if (header === undefined)
      return problemReply(
        reject(
          "this request must be signed with the node's identity key; run its secagg command on the node's machine",
        ),
      );
    const target = call.target?.replace(/\?$/, '') ?? operation.path;
    const request = { method: operation.method.toUpperCase(), target, body };
    if (!proofs.redeem(String(header), request))
      throw reject(
        "the request is not signed with this node's identity key, or its challenge is outdated; check that the key " +
          'belongs to the node at this URL',
      );
    // The signal is inherited, so a spread would omit it.
    return operation.handle({ ...call, signal: call.signal, body: async () => body });
  },
});
