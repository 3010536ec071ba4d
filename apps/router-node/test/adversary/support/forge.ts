/** Builds contributions as a malicious router would, signed with any key that it has. */
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Contribution, type ContributionHeader } from '@secagg/schema';
import { contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';

/** Builds a contribution from `identity` that adds nothing to the sum. */
export const emptyContribution = (round: VerifiedRound, identity: Identity): Contribution =>
  contributionMessage.decode(
    buildContribution(round, identity, new Float64Array(round.dimension), random, Date.now()).bytes,
  );

/** Gives a contribution a new header signed by `identity`, with matching digests and the fields in `change`. */
export function reheaded(
  contribution: Contribution,
  identity: Identity,
  change: Partial<ContributionHeader> = {},
): Contribution {
  const { commitments, boxes, ciphertext } = contribution;
  const before = headerMessage.decode(contribution.header.body);
  const header: ContributionHeader = {
    ...before,
    router: identity.id,
    ciphertext_digest: domainHash('ciphertext-digest', ciphertext),
    commitments_digest: domainHash('commitments-digest', commitments),
    box_digests: boxes.map(({ encapsulation, ciphertext: sealed }) => domainHash('box-digest', encapsulation, sealed)),
    ...change,
  };
  return {
    commitments,
    boxes,
    ciphertext,
    header: signDocument(headerMessage, before.fleet, header, identity.secretKey),
  };
}

/** Replaces the boxes for these members with ones that cannot be decrypted. */
export function withBadBoxes(contribution: Contribution, identity: Identity, members: readonly number[]): Contribution {
  const boxes = contribution.boxes.map((box, i) =>
    members.includes(i) ? { ...box, ciphertext: random(box.ciphertext.length) } : box,
  );
  return reheaded({ ...contribution, boxes }, identity);
}
