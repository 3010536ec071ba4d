/**
 * Resolves names to cluster hashes, directories and URLs, using the fleet directory or a copy of it without
 * authority.key.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { formatSuggestion, type TypedOption } from '@secagg/host';
import { type FleetDocuments, isSignedBy } from '@secagg/protocol';
import { type ClusterHash, clusterHash, handOverMessage, policyMessage } from '@secagg/schema';
import { InvalidArgumentError, Option } from 'commander';
import { FleetDirectory, readAuthorityKey } from './fleet-directory';
import { recordFleetChoice } from './hidden-node';
import { CommandError, UsageError } from '../../output';
import { serviceUrl, parseText } from '../../parse';
import { adviseOnMissingNode, findLocalNode } from '../../node/local-node';
import { readLocalSetUp } from '../../node/node-directory';
import { getInstalledTarget } from '../../installed/target';
import { getServiceUrl, type SetUp } from '../../service-set-up';
import { cliSettings } from '../../settings';

const VARIABLE = 'SECAGG_FLEET_DIR';
export const WITH_OR_WITHOUT_KEY = 'fleet directory, or a copy of it without authority.key';

export const fleetDir = (description = 'fleet directory'): TypedOption<{ readonly dir: FleetDirectory }> =>
  new Option('--dir <directory>', description)
    .env(VARIABLE)
    .default(new FleetDirectory('fleet'), '"fleet"')
    // An empty variable is treated as unset.
    .argParser((text) => new FleetDirectory(text === '' ? 'fleet' : parseText(text)));

export const getDefaultFleet = (): FleetDirectory => new FleetDirectory(cliSettings(process.env).fleetDir);

/** Parses a cluster's name in the fleet directory, or its hash. */
export function cluster(text: string): ClusterHash {
  const clusters = getDefaultFleet().findRecord()?.clusters ?? {};
  const named = Object.hasOwn(clusters, text) ? clusters[text].hash : text.toLowerCase();
  const result = clusterHash.safeParse(named);
  if (result.success) return result.data;
  const names = Object.keys(clusters);
  throw new InvalidArgumentError(
    names.length > 0
      ? `It must be one of ${names.join(', ')}, or a cluster hash${formatSuggestion(text, names)}.`
      : `It must be a cluster hash of 16 to 64 hexadecimal digits. To use names, set ${VARIABLE} to the ` +
          'fleet directory.',
  );
}

/** Returns a cluster's name if the fleet directory knows it, and its hash otherwise. */
export const clusterName = (hash: string, directory = getDefaultFleet()): string =>
  Object.entries(directory.findRecord()?.clusters ?? {}).find(([, known]) => known.hash === hash)?.[0] ?? hash;

/** Replaces every known cluster hash in a text with the cluster's name. */
export const withClusterNames = (text: string): string =>
  text.replace(/\b[0-9a-f]{64}\b/g, (hash) => clusterName(hash));

export const clusterOption = [
  '--cluster <name>',
  "cluster name or hash (default: the fleet's only cluster)",
  cluster,
] as const;

/** Returns the local node of a fleet's member, whose configuration stands in for a missing fleet directory. */
export function findMemberNode(): SetUp | undefined {
  const node = getDefaultFleet().findRecord() ? undefined : findLocalNode();
  return node?.standalone ? undefined : node;
}

/** Returns the settings of the installed coordinator, if the command works on it. */
function findInstalledCoordinator(): SetUp | undefined {
  return getInstalledTarget()?.role === 'coordinator' ? readLocalSetUp() : undefined;
}

const suggestOtherDirectory = (): string => `, or ${adviseOnMissingNode('secagg fleet init')}`;

/**
 * Returns the fleet's only cluster, as the default for `--cluster`.
 * @param directory defaults to the fleet directory, or else the local node
 */
export function onlyCluster(directory?: FleetDirectory): ClusterHash {
  const record = (directory ?? getDefaultFleet()).findRecord();
  if (record && !directory) recordFleetChoice(getDefaultFleet());
  const clusters = Object.values(record?.clusters ?? {});
  if (clusters.length === 1) return clusters[0].hash as ClusterHash;
  const served = findInstalledCoordinator()?.clusters as readonly { cluster?: string }[] | undefined;
  const own = served?.length === 1 ? served[0].cluster : undefined;
  const joined = directory ? undefined : (own ?? findMemberNode()?.cluster);
  if (joined !== undefined) return clusterHash.parse(joined);
  throw new UsageError(
    `no cluster specified; pass --cluster <name or hash>${record || directory ? '' : suggestOtherDirectory()}`,
  );
}

/** The argument for commands that contact a coordinator. */
export const urlArgument = ['[url]', "URL of the coordinator (default: the fleet's coordinator)", serviceUrl] as const;
export const coordinatorOption = [
  '--coordinator <url>',
  "URL of the coordinator (default: the fleet's coordinator)",
  serviceUrl,
] as const;

/** @param given the file from the command line; defaults to authority.pub in the fleet directory, or else the node's */
export function authorityFile(given: string | undefined): string {
  if (given !== undefined) return given;
  const fleet = getDefaultFleet();
  const file = fleet.at('authority.pub');
  if (!existsSync(file)) return (findInstalledCoordinator() ?? findMemberNode())?.authorityKeyFile ?? file;
  recordFleetChoice(fleet);
  return file;
}

export const authorityOption = [
  '--authority <file>',
  "the fleet's authority.pub, the only trusted input (default: the file in the fleet directory)",
] as const;

/** Reads the key that a verification relies on, from `--authority` or else from the fleet directory. */
export function readTrustedKey(given: string | undefined): Uint8Array {
  const file = authorityFile(given);
  if (given === undefined && !existsSync(file))
    throw new UsageError(`${file} does not exist; pass the fleet's authority.pub with --authority <file>`);
  return readAuthorityKey(file);
}

/** Returns the trusted authority key for the documents of a round's transcript or decision. */
export type KeyFinder = (documents: Pick<FleetDocuments, 'policy'>, round?: number) => Uint8Array;

/**
 * Trusts only the key in `--authority`, or else the current and former keys of the fleet directory.
 * @param warn reports each use of a former key, because the authority may have replaced that key after a theft
 */
export function createKeyFinder(given: string | undefined, warn: (text: string) => void): KeyFinder {
  const present = readTrustedKey(given);
  return (documents, round) => {
    const key = given === undefined ? findSigningAuthority(documents, present) : present;
    const prefix = round === undefined ? '' : `round ${round}: `;
    if (key !== present) warn(`${prefix}verified with a former authority key, from before a hand-over`);
    return key;
  };
}

/** Returns the current or former authority key that signed a transcript's policy. */
function findSigningAuthority({ policy }: Pick<FleetDocuments, 'policy'>, present: Uint8Array): Uint8Array {
  const directory = getDefaultFleet();
  const handOvers = directory.findRecord() ? directory.handOvers() : [];
  const former = handOvers.map(({ body }) => handOverMessage.decode(body).previous);
  if (former.length === 0) return present;
  const { fleet } = policyMessage.decode(policy.body);
  return [present, ...former].find((key) => isSignedBy(policyMessage, fleet, policy, key)) ?? present;
}

/**
 * @param given the URL from the command line, if any
 * @param directory defaults to the fleet directory, or else the local node
 */
export function coordinatorUrl(given: string | undefined, directory?: FleetDirectory): string {
  const installed = given === undefined ? findInstalledCoordinator() : undefined;
  if (installed) return getServiceUrl(installed);
  const fleet = directory ?? getDefaultFleet();
  if (given === undefined && !directory && fleet.findRecord()) recordFleetChoice(fleet);
  const url = given ?? fleet.findRecord()?.coordinator ?? (directory ? undefined : findMemberNode()?.coordinatorUrl);
  if (url !== undefined) return serviceUrl(url);
  const alternative = directory || fleet.findRecord() ? '' : suggestOtherDirectory();
  throw new UsageError(`no coordinator is configured in ${fleet.path}; pass its URL${alternative}`);
}

export const operatorOption = [
  '--operator <name>',
  'operator name or party directory (default: the only operator with a local key)',
] as const;

/**
 * Returns an operator's party directory.
 * @param given its name or directory; defaults to the only operator with a key in the fleet directory
 */
export function findOperatorDirectory(given: string | undefined, directory = getDefaultFleet()): string {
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
      ? `${directory.path} has no operator with a key; pass --operator <directory>`
      : `several operators have a key here; pass --operator ${found.join(' or ')}`,
  );
}
