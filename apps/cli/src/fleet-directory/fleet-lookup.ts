/** Looks up clusters, operators, keys and the coordinator in a fleet directory, or in a copy without authority.key. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { formatSuggestion } from '@secagg/host/settings/text-value';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash } from '@secagg/schema';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { handOverMessage } from '@secagg/schema/internal/messages/fleet';
import { InvalidArgumentError } from 'commander';
import { type FleetDirectory } from './fleet-directory';
import { type FleetRecord } from './fleet-record';
import { CommandError, UsageError } from '../base/output';
import { serviceUrl } from '../base/parse';

/** Parses a cluster's name in the fleet directory, or its hash. */
export function parseCluster(text: string, directory?: FleetDirectory): ClusterHash {
  const clusters = directory?.findRecord()?.clusters ?? {};
  const named = Object.hasOwn(clusters, text) ? clusters[text].hash : text.toLowerCase();
  const result = clusterHash.safeParse(named);
  if (result.success) return result.data;
  const names = Object.keys(clusters);
  throw new InvalidArgumentError(
    names.length > 0
      ? `It must be one of ${names.join(', ')}, or a cluster hash${formatSuggestion(text, names)}.`
      : 'It must be a cluster hash of 16 to 64 hexadecimal digits. To use names, pass the fleet directory with --dir ' +
          'or SECAGG_FLEET_DIR.',
  );
}

/** Returns a cluster's name if the fleet directory knows it, and its hash otherwise. */
export const clusterName = (hash: string, directory: FleetDirectory): string =>
  Object.entries(directory.findRecord()?.clusters ?? {}).find(([, known]) => known.hash === hash)?.[0] ?? hash;

/** Replaces every known cluster hash in a text with the cluster's name. */
export const withClusterNames = (text: string, directory: FleetDirectory): string =>
  text.replace(/\b[0-9a-f]{64}\b/g, (hash) => clusterName(hash, directory));

export function findOnlyCluster(record: FleetRecord | undefined): ClusterHash | undefined {
  const clusters = Object.values(record?.clusters ?? {});
  return clusters.length === 1 ? (clusters[0].hash as ClusterHash) : undefined;
}

/** Returns the fleet's only cluster, as the default for `--cluster`. */
export function onlyCluster(directory: FleetDirectory): ClusterHash {
  const hash = findOnlyCluster(directory.findRecord());
  if (hash !== undefined) return hash;
  throw new UsageError('no cluster specified; pass --cluster <name or hash>');
}

/** @param given the URL from the command line, if any */
export function coordinatorUrl(given: string | undefined, directory: FleetDirectory): string {
  const url = given ?? directory.findRecord()?.coordinator;
  if (url !== undefined) return serviceUrl(url);
  throw new UsageError(`no coordinator is configured in ${directory.path}; pass its URL`);
}

/** Returns the trusted authority key for the documents of a round's transcript or decision. */
export type KeyFinder = (documents: Pick<FleetDocuments, 'policy'>, round?: number) => Uint8Array;

export const listFormerKeys = (directory: FleetDirectory): Uint8Array[] =>
  directory.findRecord() ? directory.handOvers().map(({ body }) => handOverMessage.decode(body).previous) : [];

/** Compares keys, because two fleets can have the same name and URL. The key can precede a hand-over. */
export const hasAuthority = (directory: FleetDirectory, key: Uint8Array): boolean =>
  [directory.publicKey(), ...listFormerKeys(directory)].some((known) => sameBytes(known, key));

/**
 * Returns an operator's party directory.
 * @param given its name or directory; defaults to the only operator with a key in the fleet directory
 * @param advice the fix if the directory has no operator's key
 */
export function findOperatorDirectory(
  given: string | undefined,
  directory: FleetDirectory,
  advice: string = 'pass --operator <directory>',
): string {
  const certificates = directory.findRecord() ? directory.onRoster() : [];
  const operators = certificates.flatMap(({ id, roles }) => (roles.includes('operator') ? [id] : []));
  if (given !== undefined) {
    const folders = [given, directory.at('parties', given)];
    const found = folders.find((each) => existsSync(join(each, 'certificate.cbor')));
    if (found === undefined)
      throw new CommandError(`no operator has the name or directory ${given}${formatSuggestion(given, operators)}`);
    return found;
  }
  const found = operators.filter((id) => existsSync(directory.at('parties', id, 'identity.key')));
  if (found.length === 1) return directory.at('parties', found[0]);
  throw new CommandError(
    found.length === 0
      ? `${directory.path} has no operator with a key; ${advice}`
      : `several operators have a key here; pass --operator ${found.join(' or ')}`,
  );
}

export const isLocalFleet = (directory: FleetDirectory): boolean =>
  directory.isInitialised() && directory.record().init_options?.['--local'] !== undefined;
