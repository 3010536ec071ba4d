/** Signs a request to a node as its owner, with the keys that the node's configuration names. */
import { type NodeOwner } from '@secagg/client';
import { signMessage, wipe } from '@secagg/crypto';
import { type PartyId } from '@secagg/schema';
import { describeFailure } from '../base/failure';
import { CommandError } from '../base/output';
import { type SetUp } from '../node/local-set-up';
import { STANDALONE_PARTY } from '../node/node-directory';
import { readSecretKeys } from './reader-keys';

const createKeyError = (cause: string): CommandError =>
  new CommandError(
    `this command needs the node's identity key, but ${cause}; run it on the node's machine or in its container, as ` +
      "the node's user and with its settings, or set acceptPolicyVersion (SECAGG_ACCEPT_POLICY_VERSION) and restart the node",
  );

function readKeys(id: PartyId, node: SetUp | undefined): Uint8Array[] {
  if (!node) throw createKeyError('found no node here (select one with --dir or SECAGG_CONFIG)');
  if (node.identityKeyFile === undefined) throw createKeyError('the settings have no identityKeyFile');
  try {
    return readSecretKeys(node.identityKeyFile, id, node).filter((key) => key !== undefined);
  } catch (error) {
    throw createKeyError(`cannot read it (${describeFailure(error).message})`);
  }
}

/** The owner reads the keys for each signature. It then throws `CommandError` if there is no node or no readable key. */
export function createLocalOwner(node: SetUp | undefined): NodeOwner {
  const id = node?.id ?? STANDALONE_PARTY;
  return {
    id,
    sign(domain, bytes) {
      const keys = readKeys(id, node);
      try {
        return keys.map((key) => signMessage(key, domain, bytes));
      } finally {
        wipe(...keys);
      }
    },
  };
}
