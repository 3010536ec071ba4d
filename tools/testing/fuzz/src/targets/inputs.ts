/** Generates inputs that pass signature checks, by mutating a message and re-signing it with the sender's real key. */
import { domainHash } from '@secagg/crypto';
import { type Bytes, contributionMessage, headerMessage, type Message, signedMessage } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/sandbox/random';
import { mutateMessage } from '../mutate/message';
import { envelope, getMessages, type Fixture } from '../fixture';

/**
 * Byte-level mutations are rare here, because these inputs should get past the decoders, which have their own targets.
 */
export const CRUDE = 0.05;

export type Make = (draw: UnsafeDraw) => Bytes;

/** Mutates messages without re-signing them. */
export const plain = (fixture: Fixture, type: string, key?: string): Make => {
  const seeds = getMessages(fixture, type, key);
  return (draw) => mutateMessage(draw.pick(seeds), draw, seeds, CRUDE);
};

/**
 * @param getSigningKey returns the signing key of a body's sender
 * @param key the key of the round that the messages should refer to
 */
export function signed(
  fixture: Fixture,
  { type }: Pick<Message<unknown>, 'type'>,
  getSigningKey: (body: Bytes) => Bytes,
  key?: string,
): Make {
  const bodies = getMessages(fixture, type, key);
  const { fleet } = fixture.fleet.view;
  return (draw) => {
    const body = draw.pick(bodies);
    const bytes = signedMessage.encode(
      envelope(type, fleet, draw.chance(0.9) ? mutateMessage(body, draw, bodies, CRUDE) : body, getSigningKey(body)),
    );
    return draw.chance(0.2) ? mutateMessage(bytes, draw, bodies, CRUDE) : bytes;
  };
}

/** Mutates a contribution's payload or header, and usually recomputes the digests and the signature to match. */
export function contributions(fixture: Fixture): Make {
  const seeds = getMessages(fixture, 'contribution-body', fixture.rounds.collecting);
  const keys = new Map(fixture.fleet.routers.map(({ identity }) => [identity.id as string, identity.secretKey]));
  const { fleet } = fixture.fleet.view;
  return (draw) => {
    const seed = draw.pick(seeds);
    const changed = draw.chance(0.6) ? mutateMessage(seed, draw, seeds, CRUDE) : seed;
    if (draw.chance(0.3)) return changed;
    try {
      const contribution = contributionMessage.decode(changed);
      const header = headerMessage.decode(contribution.header.body);
      const fitting = headerMessage.encode({
        ...header,
        ciphertext_digest: domainHash('ciphertext-digest', contribution.ciphertext),
        commitments_digest: domainHash('commitments-digest', contribution.commitments),
        box_digests: contribution.boxes.map((box) => domainHash('box-digest', box.encapsulation, box.ciphertext)),
      });
      const body = changed === seed ? mutateMessage(fitting, draw, seeds, CRUDE) : fitting;
      return contributionMessage.encode({
        ...contribution,
        header: envelope(headerMessage.type, fleet, body, keys.get(header.router) ?? draw.bytes(32)),
      });
    } catch {
      return changed;
    }
  };
}
