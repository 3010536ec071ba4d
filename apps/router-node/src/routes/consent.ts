/** Lets the node's owner accept a policy with weaker terms. */
import { consentReceiptSchema } from '@secagg/client/internal/router-node/replies';
import { parseJsonBody } from '@secagg/host/json-text';
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import * as z from 'zod';
import { type Node } from '../node';
import { type TermsConsent } from '../rounds/terms-consent';

const MAX_BODY_BYTES = 32 * 1024;

const consentSchema = z.strictObject({
  policy_version: z.int().positive().describe('The version that the problem `terms_weakened` names.'),
});

export interface ConsentParts extends Pick<Node, 'fleet'> {
  readonly terms: TermsConsent;
}

export const postConsent = ({ fleet, terms }: ConsentParts): Operation =>
  defineOperation({
    id: 'post-consent',
    method: 'post',
    path: '/v1/consent',
    summary: "Accepts the weaker terms of one version of the policy, if the node's owner has signed the request",
    request: [json(consentSchema)],
    replies: { 200: describeReply(json(consentReceiptSchema), 'The consent is durable, or none was needed') },
    async handle(call) {
      const { policy_version: version } = parseJsonBody(consentSchema, await call.body(MAX_BODY_BYTES));
      // The owner may have heard of the policy before the node's next poll for documents.
      const { view } = fleet;
      if (view) await fleet.catchUp(view, { policy_version: version, roster_version: 0 }, call.signal);
      await fleet.unlocked();
      return jsonReply({ policy_version: version, changes: terms.accept(version, fleet.view?.policy.version) });
    },
  });
