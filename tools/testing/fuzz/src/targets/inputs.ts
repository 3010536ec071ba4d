/** Generates inputs that pass signature checks, by mutating a message and re-signing it with the sender's real key. */
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type Message, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { contributionMessage } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { envelope, type Fixture, getMessages, recomputeHeader } from '../fixture';
import { decodeCached, encodeTree, mutateMessage } from '../mutate/message';
import { listPlaces, type Tree } from '../mutate/values';
import { allMessages } from './decoders';
import { type Inputs, type Make } from './target';

/**
 * Byte-level mutations are rare here, because these inputs should get past the decoders, which have their own targets.
 */
export const CRUDE = 0.05;

/** The message type and the signing function for each signature that has been looked up. */
const signers = new Map<string, { type: string; sign: (body: Bytes) => Signed } | undefined>();

/** Finds the key of the fixture that made a signature. Ed25519 is deterministic, so that key makes it again. */
function findSigner({ fleet, voteSecrets }: Fixture, { body, signature }: Signed) {
  const name = Buffer.from(signature).toString('hex');
  if (!signers.has(name)) {
    const parties = [
      fleet.authority,
      fleet.coordinator.context.identity,
      ...fleet.routers.map(({ identity }) => identity),
    ];
    const keys = [...parties.map(({ secretKey }) => secretKey), ...voteSecrets];
    const candidates = allMessages()
      .filter((message) => unlessRefused(() => message.decode(body)))
      .flatMap(({ type }) =>
        keys.map((key) => ({ type, sign: (other: Bytes) => envelope(type, fleet.view.fleet, other, key) })),
      );
    const signer = candidates.find(({ sign }) => sameBytes(sign(body).signature, signature));
    signers.set(name, signer);
  }
  return signers.get(name);
}

const isSigned = (value: Tree): value is Tree & Signed =>
  typeof value === 'object' && value !== null && 'body' in value && 'signature' in value;

/** Mutates one signed part of a message and signs it again. Sometimes it mutates the message as a whole instead. */
function mutateSigned(fixture: Fixture, seeds: readonly Bytes[], draw: UnsafeDraw): Bytes {
  const seed = draw.pick(seeds);
  const root = [structuredClone(decodeCached(seed) as Tree)];
  const parts = listPlaces(root)
    .map(({ value }) => value)
    .filter(isSigned);
  const part = parts.length > 0 && draw.chance(0.8) ? draw.pick(parts) : undefined;
  const signer = part && findSigner(fixture, part);
  if (!signer) return mutateMessage(seed, draw, draw.chance(0.5) ? seeds : getMessages(fixture, 'signed'), CRUDE);
  Object.assign(part, signer.sign(mutateMessage(part.body, draw, getMessages(fixture, signer.type), CRUDE)));
  return encodeTree(root[0], draw);
}

/** Mutates messages without re-signing them. */
export function plain(fixture: Fixture, type: string): Make {
  const seeds = getMessages(fixture, type);
  return (draw) => mutateMessage(draw.pick(seeds), draw, seeds, CRUDE);
}

/** Returns the ways to derive inputs from the fixture. Each prefers the messages of the round `key`, if one is given. */
export function createInputs(fixture: Fixture) {
  const create = <T>(type: string, key: string | undefined, decode: (bytes: Bytes) => T): Inputs<T> => {
    const seeds = getMessages(fixture, type, key);
    return { make: (draw) => mutateSigned(fixture, seeds, draw), decode };
  };
  return {
    /** For a function that decodes its input itself. */
    encoded: ({ type }: Message<unknown>, key?: string) => create(type, key, (bytes) => bytes),
    decoded: <T>(message: Message<T>, key?: string) => create(message.type, key, (bytes) => message.decode(bytes)),
    /** For a function that accepts the message with its signature. */
    signed: ({ type }: Message<unknown>, key?: string) =>
      create(`signed ${type}`, key, (bytes) => signedMessage.decode(bytes)),
  };
}

/** Signs another header with the key that signed `original`. */
export const signHeader = (fixture: Fixture, original: Signed, body: Bytes): Signed =>
  findSigner(fixture, original)?.sign(body) as Signed;

/** Mutates a contribution's payload or header, and usually recomputes the digests and the signature to match. */
export function contributions(fixture: Fixture): Make {
  const seeds = getMessages(fixture, contributionMessage.type, fixture.rounds.collecting);
  return (draw) => {
    const seed = draw.pick(seeds);
    const changed = draw.chance(0.6) ? mutateMessage(seed, draw, seeds, CRUDE) : seed;
    if (draw.chance(0.3)) return changed;
    try {
      const contribution = contributionMessage.decode(changed);
      const fitting = recomputeHeader(contribution);
      const body = changed === seed ? mutateMessage(fitting, draw, seeds, CRUDE) : fitting;
      const header = signHeader(fixture, contributionMessage.decode(seed).header, body);
      return contributionMessage.encode({ ...contribution, header });
    } catch {
      return changed;
    }
  };
}
