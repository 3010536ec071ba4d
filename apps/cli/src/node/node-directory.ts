/** The directory with a node's keys, configuration and data, which `secagg start` or `secagg join` creates. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { HostFault } from '@secagg/host/faults';
import { readIdentityFile, readStoreKey, replaceKeyFile, STANDALONE_ID } from '@secagg/host/identity-file';
import { MONITOR_TOKEN_FILE } from '@secagg/host/monitor/monitor-token';
import { type Environment } from '@secagg/host/settings/read-settings';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal/cost/ceiling';
import { type PartyId } from '@secagg/schema';
import { withoutNulls } from '@secagg/schema/internal/input';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { isLocked, jsonText, makeDirectory, readJson, replaceSecret } from '../base/files';
import { CommandError } from '../base/output';
import { isConfigured, isNode, readServiceSetUp, type SetUp } from './local-set-up';
import { type NodeChanges, type NodeSettingName } from '../base/configuration-types';
import { DirectoryConflict } from './directory-conflict';
import { createMonitorToken } from './monitor-token';
import { createToken, TOKEN_FILE } from './node-token';

/** The default directory of `secagg start`. */
export const STANDALONE_DIRECTORY = 'secagg-node';
export const STANDALONE_PARTY = partyId.parse(STANDALONE_ID);

/** The settings of a new node. The routing defaults are written out, so that the owner sees them. */
export const NEW_NODE_SETTINGS = {
  port: 8500,
  fleetAdvice: 'verify',
  maxCostRatio: INITIAL_MAX_COST_RATIO,
  dataDir: 'data',
  identityKeyFile: 'identity.key',
  storeKeyFile: 'store.key',
  tokenFile: TOKEN_FILE,
  monitorTokenFile: MONITOR_TOKEN_FILE,
} satisfies NodeChanges;

/** The limit of a node of `fleet up --local`. Its send time depends on it, so a lower limit shortens every round. */
export const ROWS_PER_LOCAL_NODE = 10_000;

/** The contents of a node's file. The owner may have edited it, and only the node validates the values. */
export type NodeSettings = { readonly [Name in NodeSettingName]?: unknown };

export const getConfigPath = (directory: string): string => resolve(directory, 'router-node.json');

/** See joining/pending-join.ts. */
export const locatePendingJoin = (directory: string): string => join(directory, 'pending-join.json');

/** Returns undefined if the directory has no configuration yet. */
export function readNodeSettings(directory: string): NodeSettings | undefined {
  const path = getConfigPath(directory);
  if (!existsSync(path)) return undefined;
  const settings = withoutNulls(readJson(path));
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new CommandError(`${path} must hold a JSON object`);
  return settings;
}

/** Warns if a node that has run without a token gets one, because it has lost its configuration. Call it before saving one. */
export function warnAboutNewToken(directory: string): string[] {
  const tokenFile = join(directory, TOKEN_FILE);
  const hasRun = existsSync(join(directory, NEW_NODE_SETTINGS.dataDir, 'router.db'));
  if (!hasRun || existsSync(getConfigPath(directory)) || existsSync(tokenFile)) return [];
  return [
    `the node's configuration was missing, so the node now requires the token in ${tokenFile}; give it to your gateway`,
  ];
}

/** Only the owner may read the file, because the coordinator's URL may contain a password. */
export function writeNodeSettings(directory: string, settings: NodeSettings): void {
  const path = getConfigPath(directory);
  if (!existsSync(path)) {
    // A node rejects a relative path that exists only in its working directory, and many projects have a `data` there.
    makeDirectory(join(directory, NEW_NODE_SETTINGS.dataDir), 0o700);
    if (settings.tokenFile === TOKEN_FILE) createToken(directory);
    createMonitorToken(directory, settings);
  }
  replaceSecret(path, jsonText(settings));
}

/**
 * Reads the settings of the node in a directory, or else those that the variables give a service.
 * @throws ConfigError if a setting is invalid
 */
export function readLocalSetUp(directory: string | undefined, variables: Environment = process.env): SetUp {
  const setUp = readServiceSetUp(variables, directory && getConfigPath(directory));
  return isConfigured(setUp)
    ? { ...setUp, port: setUp.port ?? (isNode(setUp) ? NEW_NODE_SETTINGS.port : 8400) }
    : setUp;
}

/** Returns undefined if the node has never run, or if this user cannot read its data directory. */
export function isNodeRunning({ dataDir }: SetUp): boolean | undefined {
  const lock = dataDir && join(dataDir, 'router.db.lock');
  return lock && existsSync(lock) ? isLocked(lock) : undefined;
}

/** All standalone nodes have the same id, so a response on the node's port may come from another node. */
export const isStandaloneStopped = (setUp: SetUp): boolean =>
  setUp.standalone === true && isNodeRunning(setUp) === false;

/** Describes the ceiling that a node has if it starts with this file in the current environment. */
export function describeCeiling(path: string): string {
  const { maxCostRatio = INITIAL_MAX_COST_RATIO } = readServiceSetUp(process.env, path);
  const source = process.env.SECAGG_MAX_COST_RATIO ? 'SECAGG_MAX_COST_RATIO' : 'maxCostRatio in the configuration';
  return `${maxCostRatio} times the cost of your default model; change it with ${source}`;
}

/** A configuration file may also spell a boolean as text. */
export const isStandalone = (settings: NodeSettings | undefined): boolean => String(settings?.standalone) === 'true';

/**
 * Reads the identity key of a standalone node that is about to join a fleet as `id`. The node retains its key, because
 * its stored statistics depend on it.
 * @returns the key, and a function that seals it for the new id
 */
export function readStandaloneKey(directory: string, id: PartyId): { secretKey: Uint8Array; reseal: () => void } {
  const setUp = readServiceSetUp({}, getConfigPath(directory));
  const { id: current = STANDALONE_PARTY, identityKeyFile: file = join(directory, 'identity.key') } = setUp;
  const { storeKeyFile = join(directory, 'store.key'), groupAccess } = setUp;
  // The node could not open the observations that it has sealed for any other id.
  if (current !== STANDALONE_PARTY && current !== id)
    throw new DirectoryConflict(
      (remedy) =>
        `the node in ${directory} has the id ${current}, but the invitation is for ${id}; request an invitation for ` +
        `${current}, or ${remedy}`,
    );
  const { sealing } = readStoreKey('storeKeyFile', storeKeyFile, groupAccess);
  const read = (owner: PartyId) => readIdentityFile('identityKeyFile', file, owner, sealing, groupAccess).secretKey;
  try {
    const secretKey = read(STANDALONE_PARTY);
    return { secretKey, reseal: () => replaceKeyFile(file, sealIdentityKey(sealing, secretKey, id)) };
  } catch (error) {
    if (!(error instanceof HostFault)) throw error;
    // An interrupted `join` has already sealed the key for the new id.
    return { secretKey: read(id), reseal: () => undefined };
  }
}
