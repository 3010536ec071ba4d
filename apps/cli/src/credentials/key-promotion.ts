/**
 * Decides whether a party's previous rotation is complete, so that its next key may replace the old one. Only the
 * coordinator knows this: a local roster may be unpublished or outdated, and does not show the rounds in progress.
 */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { wipe } from '@secagg/crypto';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { nextIdentityFile } from '@secagg/host/identity-file';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { readCertificates } from '@secagg/host/public-files';
import { settingName } from '@secagg/host/settings/setting';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { hex, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId, SecaggError } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { FleetDirectory, readAuthorityKey, readCertificate } from '../fleet-directory/fleet-directory';
import { CommandError } from '../base/output';
import { findReaderKeys } from '../requests/reader-keys';
import { getServiceUrl, isNode, readServiceSetUp, type SetUp } from '../node/local-set-up';
import { withRightsOfConfiguration } from '../system/configuration-rights';
import { withClient } from '../requests/clients';
import { type Target } from '../target/target';

interface KeyPair {
  readonly secretKey: Uint8Array;
  readonly nextKey: Uint8Array;
}

interface OwnerOptions {
  readonly id?: string;
  readonly coordinator?: string;
  readonly target: Target;
}

const findConfiguration = (file: string): string | undefined =>
  ['coordinator.json', 'router-node.json'].map((name) => join(dirname(file), name)).find(existsSync);

/** Returns the settings of the service that uses this key file, if they are next to it or in the environment. */
function findService(file: string, target: Target): SetUp | undefined {
  const config = findConfiguration(file);
  const candidates = [...(config === undefined ? [] : [readServiceSetUp({}, config)]), target.readService()];
  const setUp = candidates.find(({ identityKeyFile: used }) => used !== undefined && resolve(used) === resolve(file));
  return setUp && { ...setUp, port: setUp.port ?? 8400 };
}

function findCoordinator(file: string, service: SetUp | undefined, target: Target): string {
  if (service?.coordinatorUrl !== undefined) return service.coordinatorUrl;
  // A party's files are in FLEET/parties/ID.
  const recorded = new FleetDirectory(resolve(file, '../../..')).findRecord()?.coordinator;
  if (recorded !== undefined) return recorded;
  return service && !isNode(service) ? getServiceUrl(service) : target.coordinatorUrl();
}

function findParty(file: string, service: SetUp | undefined, given: string | undefined): PartyId | undefined {
  if (given !== undefined) return partyId.parse(given);
  if (service) return service.id ?? partyId.parse('coordinator');
  const certificate = join(dirname(file), 'certificate.cbor');
  return existsSync(certificate) ? readCertificate(certificate).certificate.id : undefined;
}

/** Returns true if a round in progress was announced under an earlier roster, which may name the old key. */
async function hasEarlierRound(client: CoordinatorClient, { policy, roster }: FleetView): Promise<boolean> {
  const rounds = await Promise.all(policy.clusters.map(({ cluster }) => client.latestRound(cluster)));
  return rounds.some((latest) => (latest?.oldest_roster_version ?? Infinity) < roster.version);
}

async function checkRoster(client: CoordinatorClient, authorityKey: Uint8Array, file: string, keys: KeyPair) {
  const view = verifyFleet(authorityKey, await client.fleet());
  const findCertificate = (secretKey: Uint8Array) => {
    const publicKey = identityPublicKey(secretKey);
    return [...view.certificates.values()].find(({ public_key: listed }) => sameBytes(listed, publicKey));
  };
  const next = nextIdentityFile(file);
  const [current, certified] = [keys.secretKey, keys.nextKey].map(findCertificate);
  if (current && current !== certified)
    throw new CommandError(
      `${next} already exists, and the roster still lists the key in ${file}; to finish that rotation, restart any ` +
        `service that uses these files, and then run secagg fleet renew ${current.id} --public-key ` +
        hex(identityPublicKey(keys.nextKey)),
    );
  if (!certified)
    throw new CommandError(
      `${next} already exists, and the roster lists neither its key nor the one in ${file}; run this command on the ` +
        'files that the party uses now',
    );
  const signsInRounds = certified.roles.some((role) => role !== 'operator');
  if (signsInRounds && (await hasEarlierRound(client, view)))
    throw new CommandError(
      `a round in progress may still need the key in ${file}; keep both key files, and repeat this command when the ` +
        'round has finished',
    );
}

/**
 * Checks that the coordinator's roster certifies the next key, and that no round in progress needs the old key.
 * @throws CommandError if the old key may still be in use
 * @throws SecaggError if the coordinator does not respond, or belongs to another fleet
 */
export const checkOldKeyUnused = (file: string, keys: KeyPair, options: OwnerOptions): Promise<void> =>
  withRightsOfConfiguration(findConfiguration(file), () => queryCoordinator(file, keys, options));

async function queryCoordinator(file: string, keys: KeyPair, options: OwnerOptions): Promise<void> {
  const { target } = options;
  const service = findService(file, target);
  const authorityFile = service?.authorityKeyFile ?? join(dirname(file), 'authority.pub');
  const authorityKey = existsSync(authorityFile) ? readAuthorityKey(authorityFile) : target.readTrustedKey();
  const party = findParty(file, service, options.id);
  const caFile = service?.coordinatorCaFile;
  const url = options.coordinator ?? findCoordinator(file, service, target);
  const reader = party
    ? { authorityKey, party, secretKeys: [keys.secretKey, keys.nextKey] }
    : findReaderKeys({ directory: target.fleet }).keys;
  const client = new CoordinatorClient({
    url,
    ca: caFile === undefined ? readCoordinatorTrust() : readCertificates(settingName('coordinatorCaFile'), caFile),
    signRead: reader && ((target, atMs) => signRead(reader, target, atMs)),
  });
  try {
    await withClient(client, () => checkRoster(client, authorityKey, file, keys));
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const message =
      `${nextIdentityFile(file)} already exists and may be the key in use, so keep both files; the coordinator must ` +
      `confirm the previous rotation (pass its URL with --coordinator if necessary): ${error.message}`;
    throw new SecaggError(error.code, message, error.details);
  } finally {
    wipe(...(reader?.secretKeys ?? []));
  }
}
