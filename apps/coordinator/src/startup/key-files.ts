/** Reads the keys and signed documents needed at startup. Every error names the setting and the file. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { Faults } from '@secagg/host/faults';
import { type IdentityFile, readOwnKeys } from '@secagg/host/identity-file';
import { readLogins, readPublicFile, readPublicKey } from '@secagg/host/public-files';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type Message, SecaggError } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { type Config, formatSetting } from '../config';
import { describeConversion, isUnconverted } from '../planning/conversion';
import { checkPlans } from '../planning/plan-problems';

/** Validates the startup files without opening the database, and throws if any are invalid. */
export async function checkStart(config: Config, environment: Record<string, string | undefined>): Promise<void> {
  const { identity, authorityKey, documents } = await readStartFiles(config, environment);
  // If no document files are configured, the documents come from the database and cannot be checked here.
  if (!documents) return;
  const view = verifyFleet(authorityKey, documents);
  // After two rotations, the files can name a key that no longer exists. The database then has a later roster.
  const hasDatabase = config.dataDir === undefined || existsSync(join(config.dataDir, 'coordinator.db'));
  if (identity.nextKey && hasDatabase) checkPlans(view, config.clusters);
  else await checkDocuments(config, view, identity);
}

/** Reports the clusters that would start no rounds. Call it after {@link checkStart}. */
export function listUnconvertedClusters(config: Config): string[] {
  const documents = readFleetFiles(config.policyFile, config.rosterFile);
  if (!documents) return [];
  const view = verifyFleet(readPublicKey(formatSetting('authorityKeyFile'), config.authorityKeyFile), documents);
  // The database can have a later policy than the file.
  const source = `unless you have published a later policy than version ${view.policy.version} in policyFile`;
  return config.clusters.flatMap(({ plan }, index) =>
    isUnconverted(view, plan) ? `clusters.${index}: ${source}, ${describeConversion(plan)}` : [],
  );
}

/**
 * Throws a ConfigError that lists everything in these documents that prevents this configuration from running rounds.
 */
export async function checkDocuments(config: Config, view: FleetView, identity: Keys): Promise<void> {
  const faults = new Faults();
  await faults.attempt(() => checkIdentity(view.certificates.get(config.id), config.id, identity));
  await faults.attempt(() => checkPlans(view, config.clusters));
  faults.raise();
}

/**
 * Reads every file named in the configuration, and validates it as far as possible without the database. Throws a
 * single error that lists all problems.
 * @param environment May contain the store key, which this function removes from it.
 * @param warn Called for problems that do not prevent startup.
 */
export async function readStartFiles(
  config: Config,
  environment: Record<string, string | undefined>,
  warn: (problem: string) => void = () => undefined,
) {
  const faults = new Faults();
  const keys = await faults.attempt(() => readOwnKeys(config, environment, warn));
  const authorityKey = await faults.attempt(() =>
    readPublicKey(formatSetting('authorityKeyFile'), config.authorityKeyFile),
  );
  const documents = await faults.attempt(() => readFleetFiles(config.policyFile, config.rosterFile));
  if (authorityKey && documents) await faults.attempt(() => checkAuthority(authorityKey, documents));
  const { databaseUrl, freshnessFile, loginsFile } = config;
  const freshness =
    freshnessFile === undefined
      ? undefined
      : await faults.attempt(() => readMessage('freshnessFile', freshnessFile, freshnessProofMessage));
  // The file is reread on every login. Read it now too, so that errors surface at startup.
  if (loginsFile !== undefined) await faults.attempt(() => void readLogins(formatSetting('loginsFile'), loginsFile));
  if (databaseUrl !== undefined)
    await faults.attempt(async () =>
      (await import('../replicas')).checkDatabaseUrl(formatSetting('databaseUrl'), databaseUrl),
    );
  faults.raise();
  return { ...(keys as NonNullable<typeof keys>), authorityKey: authorityKey as Bytes, documents, freshness };
}

export function readFleetFiles(
  policyFile: string | undefined,
  rosterFile: string | undefined,
): FleetDocuments | undefined {
  if (policyFile === undefined && rosterFile === undefined) return undefined;
  if (policyFile === undefined || rosterFile === undefined)
    throw new ConfigError(`${formatSetting('policyFile')} and ${formatSetting('rosterFile')} must be set together`);
  return {
    policy: readMessage('policyFile', policyFile, signedMessage),
    roster: readMessage('rosterFile', rosterFile, signedMessage),
  };
}

function readMessage<T>(field: keyof Config, path: string, message: Message<T>): T {
  const content = readPublicFile(formatSetting(field), path);
  try {
    return message.decode(content);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    throw new ConfigError(`${formatSetting(field)}: ${path} is not a signed document: ${error.message}`);
  }
}

function checkAuthority(authorityKey: Bytes, documents: FleetDocuments): void {
  try {
    verifyFleet(authorityKey, documents);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const key =
      error.code === 'bad_signature' ? ` (verified against the key in ${formatSetting('authorityKeyFile')})` : '';
    throw new ConfigError(
      `${formatSetting('policyFile')}, ${formatSetting('rosterFile')}: ${error.code}: ${error.message}${key}`,
    );
  }
}

/** The current identity key and its successor. */
type Keys = Pick<IdentityFile, 'secretKey' | 'nextKey'>;

/** Throws a ConfigError unless the certificate has the coordinator role and matches one of the keys. */
export function checkIdentity(
  certificate: { public_key: Bytes; roles: readonly string[] } | undefined,
  id: string,
  { secretKey, nextKey = secretKey }: Keys,
): void {
  if (!certificate) throw new ConfigError(`${formatSetting('id')}: the roster has no certificate for ${id}`);
  if (!certificate.roles.includes('coordinator'))
    throw new ConfigError(`${formatSetting('id')}: the certificate for ${id} does not have the coordinator role`);
  if (![secretKey, nextKey].some((key) => sameBytes(certificate.public_key, identityPublicKey(key))))
    throw new ConfigError(`${formatSetting('identityKeyFile')}: the key does not match the certificate for ${id}`);
}
