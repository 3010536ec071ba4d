import { acceptedDecisionSchema } from '@secagg/client/internal/router-node/replies';
import { cbor, json, describeReply } from '@secagg/http/content';
import { bytesReply, defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { ofRound } from '@secagg/http/parameters';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { SecaggError } from '@secagg/schema';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { type AbortParts, acceptDecision } from '../rounds/settle';

const NO_DECISION = 'this node has not verified a decision on this round, or no longer stores it';

export const decisionRoutes = (router: AbortParts): Operation[] => [
  defineOperation({
    id: 'get-decision',
    ...ofRound('/decision'),
    summary: "Returns the proof of a round's decision, for parties that did not receive it",
    replies: {
      200: describeReply(cbor(decisionProofMessage), 'The proof'),
      404: NO_DECISION,
    },
    async handle({ params: { cluster, round } }) {
      const proof = router.store.decided.encoded(roundKey(cluster, round));
      if (!proof) throw new SecaggError('not_found', NO_DECISION, { round });
      return bytesReply(proof);
    },
  }),
  defineOperation({
    id: 'post-decisions',
    method: 'post',
    path: '/v1/decisions',
    summary:
      'Submits the decision on a round that this node is waiting for. The proof is verified, so anyone may send it',
    request: [cbor(decisionProofMessage)],
    replies: {
      200: describeReply(json(acceptedDecisionSchema), 'The decision, and the outcome of the round for this node'),
    },
    async handle(call) {
      const proof = new Uint8Array(await call.body(decisionProofMessage.maxBytes));
      await router.store.unlocked();
      return jsonReply(acceptDecision(router, proof));
    },
  }),
];
