/** The directory with a node's keys, configuration and data, which `secagg start` or `secagg join` creates. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { sealIdentityKey } from '@secagg/crypto';
import { HostFault, readIdentityFile, readStoreKey, replaceKeyFile, STANDALONE_ID } from '@secagg/host';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal';
import { type PartyId, partyId } from '@secagg/schema';
import { jsonText, readJson, replaceSecret } from '../files';

/** The default directory of `secagg start`. */
export const STANDALONE_DIRECTORY = 'secagg-node';
export const STANDALONE_PARTY = partyId.parse(STANDALONE_ID);

/** The settings of a new node. The safer values are written out, because an absent setting keeps its released meaning. */
export const NEW_NODE_SETTINGS = {
  port: 8500,
  fleetAdvice: 'verify',
  maxCostRatio: INITIAL_MAX_COST_RATIO,
  dataDir: 'data',
  identityKeyFile: 'identity.key',
  storeKeyFile: 'store.key',
};

export type NodeSettings = Readonly<Record<string, unknown>>;

export const getConfigPath = (directory: string): string => resolve(directory, 'router-node.json');

/** Returns undefined if the directory has no configuration yet. */
export function readNodeSettings(directory: string): NodeSettings | undefined {
  const path = getConfigPath(directory);
  return existsSync(path) ? (readJson(path) as NodeSettings) : undefined;
}

/** Only the owner may read the file, because the coordinator's URL may contain a password. */
export const writeNodeSettings = (directory: string, settings: NodeSettings): void =>
  replaceSecret(getConfigPath(directory), jsonText(settings));

export function describeCeiling(path: string): string {
  const { maxCostRatio } = readJson(path) as { maxCostRatio?: number };
  return maxCostRatio === undefined
    ? 'none; set maxCostRatio in the configuration to limit what routing may spend'
    : `${maxCostRatio} times the cost of your default model; change it with maxCostRatio in the configuration`;
}

/** A configuration file may also spell a boolean as text. */
export const isStandalone = (settings: NodeSettings | undefined): boolean => String(settings?.standalone) === 'true';

/**
 * Reads the identity key of a standalone node that is about to join a fleet as `id`. The node retains its key, because
 * its stored statistics depend on it.
 * @returns the key, and a function that seals it for the new id
 */
export function readStandaloneKey(directory: string, id: PartyId): { secretKey: Uint8Array; reseal: () => void } {
  const file = join(directory, 'identity.key');
  const { sealing } = readStoreKey('store.key', join(directory, 'store.key'));
  const read = (owner: PartyId): Uint8Array => readIdentityFile('identity.key', file, owner, sealing, false).secretKey;
  try {
    const secretKey = read(STANDALONE_PARTY);
    return { secretKey, reseal: () => replaceKeyFile(file, sealIdentityKey(sealing, secretKey, id)) };
  } catch (error) {
    if (!(error instanceof HostFault)) throw error;
    // An interrupted `join` has already sealed the key for the new id.
    return { secretKey: read(id), reseal: () => undefined };
  }
}
