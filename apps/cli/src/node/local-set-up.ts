/** Reads the settings that locate a local service and its files, in the same way as the service does. */
import { readTokenFile } from '@secagg/host/key-file';
import { commonVariables, type Environment, readSettings } from '@secagg/host/settings/read-settings';
import { hostNames, listenHost, settingName } from '@secagg/host/settings/setting';
import { partyId } from '@secagg/schema/internal/messages/fields';
import * as z from 'zod';
import { readSecretVariables } from '../base/secret-variables';

const path = () => z.string().min(1).meta({ kind: 'path' }).optional();
/** The service's own `--check-config` validates the other settings. */
export const setUpSchema = z.looseObject({
  id: partyId.optional(),
  cluster: z.string().optional(),
  standalone: z.boolean().optional(),
  coordinatorUrl: z.string().meta({ kind: 'secret' }).optional(),
  coordinatorCaFile: path(),
  host: listenHost.default('127.0.0.1'),
  port: z.int().min(0).max(65535).optional(),
  socketPath: path(),
  dataDir: path(),
  identityKeyFile: path(),
  authorityKeyFile: path(),
  storeKeyFile: path(),
  token: z.string().meta({ kind: 'secret' }).optional(),
  tokenFile: path(),
  allowedHosts: hostNames.optional(),
  maxCostRatio: z.number().positive().max(1000).optional(),
  groupAccess: z.boolean().default(false),
});
export type SetUp = z.output<typeof setUpSchema>;

/**
 * @param configFile defaults to the file that SECAGG_CONFIG names
 * @throws ConfigError if a setting is invalid
 */
export const readServiceSetUp = (environment: Environment, configFile?: string): SetUp =>
  readSettings(setUpSchema, environment, { others: commonVariables, shared: true, file: true, configFile }).config;

export const isNode = ({ cluster, standalone }: SetUp): boolean => cluster !== undefined || standalone === true;

/** Returns true if the settings describe a service. */
export const isConfigured = ({ cluster, coordinatorUrl, dataDir, identityKeyFile, authorityKeyFile }: SetUp): boolean =>
  [cluster, coordinatorUrl, dataDir, identityKeyFile, authorityKeyFile].some((each) => each !== undefined);

export const getServiceUrl = ({ host, port, socketPath }: SetUp): string =>
  socketPath === undefined
    ? `http://${host === '::' ? 'localhost' : host.includes(':') ? `[${host}]` : host}:${port}`
    : `unix:${socketPath}`;

export const readOwnToken = ({ token, tokenFile: file, groupAccess }: SetUp): string | undefined =>
  readSecretVariables().SECAGG_TOKEN ??
  (file === undefined ? token : readTokenFile(settingName('tokenFile'), file, groupAccess));

/** Returns undefined if the node has no token, or if its token is not in a file of its own. */
export const findTokenFile = ({ token, tokenFile }: Pick<SetUp, 'token' | 'tokenFile'>): string | undefined =>
  (readSecretVariables().SECAGG_TOKEN ?? token) === undefined ? tokenFile : undefined;

/** Names the place of a node's token for a message. Returns undefined if the node has no token. */
export function locateToken({ token, tokenFile }: Pick<SetUp, 'token' | 'tokenFile'>): string | undefined {
  if (readSecretVariables().SECAGG_TOKEN) return "the node's variable SECAGG_TOKEN";
  return token === undefined ? tokenFile : "the node's setting token";
}
