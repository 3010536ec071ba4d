/**
 * The target that a command receives. Its URL, cluster and keys follow from the resolver's selection, and are read on
 * demand as the command's user.
 */
import { existsSync } from 'node:fs';
import { type CoordinatorClient, type RouterNodeClient } from '@secagg/client';
import { readCertificates } from '@secagg/host/public-files';
import { type Environment } from '@secagg/host/settings/read-settings';
import { settingName } from '@secagg/host/settings/setting';
import { formatWithVariable } from '@secagg/host/shell-quote';
import { isSignedBy } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash, SecaggError } from '@secagg/schema';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { FleetDirectory, readAuthorityKey } from '../fleet-directory/fleet-directory';
import { findOnlyCluster, type KeyFinder, listFormerKeys } from '../fleet-directory/fleet-lookup';
import { type FleetRecord } from '../fleet-directory/fleet-record';
import { getConfigPath, readLocalSetUp } from '../node/node-directory';
import { CommandError, UsageError } from '../base/output';
import { parsePath, serviceUrl } from '../base/parse';
import { getServiceUrl, isConfigured, readOwnToken, type SetUp } from '../node/local-set-up';
import { type Credentials, type ProofCredentials, withCoordinator, withRouterNode } from '../requests/clients';
import { cliSettings } from '../base/cli-settings';
import { warnAboutHiddenNode } from './hidden-node';
import {
  adviseOnMissingNode,
  findLocalNode,
  findNodeAt,
  readConfiguredService,
  type Surroundings,
} from './local-service';
import { type InstalledTarget, type Selection } from './selection';

export class Target implements Surroundings {
  readonly directory: string;
  readonly installed: InstalledTarget | undefined;
  readonly variables: Environment;
  /** True once the fleet directory has supplied a value that a local node could also supply. */
  private hasPreferredFleet = false;

  constructor(
    readonly selection: Selection,
    variables: Environment,
  ) {
    ({ directory: this.directory, installed: this.installed } = selection);
    // A node that has not joined yet has no configuration, which the commands explain.
    const config = this.installed?.role === 'node' && getConfigPath(this.directory);
    this.variables = config && existsSync(config) ? { SECAGG_CONFIG: config, ...variables } : variables;
  }

  /** The fleet directory, which may be missing, or a copy without authority.key. */
  get fleet(): FleetDirectory {
    return new FleetDirectory(parsePath(this.selection.fleet), undefined, () => this.findServiceWithKeys());
  }

  /** The configuration of the node whose directory `--dir` names in place of a fleet's. */
  get namedNode(): string | undefined {
    const config = getConfigPath(this.fleet.path);
    return this.selection.fleetOrigin === 'option' && existsSync(config) && !this.fleet.findRecord()
      ? config
      : undefined;
  }

  get warnings(): string[] {
    const isHiding = this.hasPreferredFleet && this.selection.fleetOrigin === 'default';
    return [
      ...this.selection.warnings,
      ...(isHiding ? warnAboutHiddenNode(this, this.fleet, this.selection.acceptsNode) : []),
    ];
  }

  /** Makes a command for the user's shell select this target. It uses variables, because some commands lack `--dir`. */
  select(command: string): string {
    const { installed, fleet, namedNode, variables } = this;
    // The user may have set the variable only for the current command.
    if (installed || (fleet.path === 'fleet' && (variables.SECAGG_FLEET_DIR || 'fleet') === 'fleet')) return command;
    const selected = namedNode ? formatWithVariable('SECAGG_CONFIG', namedNode, command) : command;
    return formatWithVariable('SECAGG_FLEET_DIR', fleet.path, selected);
  }

  /** @throws CommandError if `--dir` names neither a fleet nor a node, which must not lead to another target */
  findRecord(): FleetRecord | undefined {
    // This rejects a misspelt variable.
    cliSettings(this.variables);
    const { fleet } = this;
    if (this.selection.fleetOrigin === 'option' && !existsSync(fleet.at('authority.pub')) && !this.namedNode)
      throw new CommandError(`${fleet.path} contains neither a fleet nor a node; pass another --dir`);
    return fleet.findRecord();
  }

  private get surroundings(): Surroundings {
    const { directory, variables, namedNode } = this;
    return { directory, variables: namedNode ? { ...variables, SECAGG_CONFIG: namedNode } : variables };
  }

  /** Reads the settings of the selected service. They are empty if there is none. */
  readService(): SetUp {
    return readConfiguredService(this.surroundings);
  }

  /** @throws UsageError if there are several nodes */
  findNode(): SetUp | undefined {
    return findLocalNode(this.surroundings);
  }

  /** Returns the token of the user's node at this URL. No other URL receives a token from a configuration. */
  findNodeToken(url: string): string | undefined {
    const node = findNodeAt(this.surroundings, url, this.fleet.path);
    return node && readOwnToken(node);
  }

  /** Returns the node whose key signs a request to this URL. A signature is no secret, and is valid only at that node. */
  findSigningNode(url: string | undefined): SetUp | undefined {
    return (url === undefined ? undefined : findNodeAt(this.surroundings, url, this.fleet.path)) ?? this.findNode();
  }

  /** Returns the credentials for a proof, which either a coordinator or a node serves. */
  getProofCredentials(tokenFile: string | undefined): ProofCredentials {
    return { tokenFile, directory: this.fleet, findNodeToken: (url) => this.findNodeToken(url) };
  }

  /** Returns the local node of a fleet's member, whose configuration stands in for a missing fleet directory. */
  findMemberNode(): SetUp | undefined {
    const node = this.findRecord() ? undefined : this.findNode();
    return node?.standalone ? undefined : node;
  }

  private findInstalledCoordinator(): SetUp | undefined {
    return this.installed?.role === 'coordinator' ? this.readService() : undefined;
  }

  private findServiceWithKeys(): SetUp {
    const { directory, variables } = this.surroundings;
    const isInside = !variables.SECAGG_CONFIG && existsSync(getConfigPath(directory));
    const setUp = isInside ? readLocalSetUp(directory, variables) : this.readService();
    return isConfigured(setUp) ? setUp : (this.findMemberNode() ?? setUp);
  }

  /** Returns the fleet's record, and lets {@link warnings} name a local node that this fleet hides. */
  preferFleet(): FleetRecord | undefined {
    const record = this.findRecord();
    this.hasPreferredFleet ||= record !== undefined;
    return record;
  }

  private suggestOtherDirectory(): string {
    return this.findRecord() ? '' : `, or ${adviseOnMissingNode(this, 'secagg fleet init')}`;
  }

  /**
   * @param given the URL from the command line, if any
   * @param advice replaces the usual fix in the error, if a URL would not be enough
   */
  coordinatorUrl(given?: string, advice?: string): string {
    const installed = given === undefined && this.findInstalledCoordinator();
    if (installed) return getServiceUrl(installed);
    const url = given ?? this.preferFleet()?.coordinator ?? this.findMemberNode()?.coordinatorUrl;
    if (url !== undefined) return serviceUrl(url);
    const fix = advice ?? `pass its URL${this.suggestOtherDirectory()}`;
    throw new UsageError(`no coordinator is configured in ${this.fleet.path}; ${fix}`);
  }

  /** Returns the default for `--cluster`. */
  onlyCluster(): ClusterHash {
    const findServed = (): string | undefined => {
      const served = this.findInstalledCoordinator()?.clusters as readonly { cluster?: string }[] | undefined;
      return served?.length === 1 ? served[0].cluster : undefined;
    };
    const hash = findOnlyCluster(this.preferFleet()) ?? findServed() ?? this.findMemberNode()?.cluster;
    if (hash !== undefined) return clusterHash.parse(hash);
    throw new UsageError(`no cluster specified; pass --cluster <name or hash>${this.suggestOtherDirectory()}`);
  }

  /** Reads the key that a verification relies on: that of `--authority`, the fleet directory or the local service. */
  readTrustedKey(given?: string): Uint8Array {
    if (given !== undefined) return readAuthorityKey(given);
    const own = this.fleet.at('authority.pub');
    const isOwn = existsSync(own);
    this.hasPreferredFleet ||= isOwn;
    const file = isOwn ? own : ((this.findInstalledCoordinator() ?? this.findMemberNode())?.authorityKeyFile ?? own);
    if (existsSync(file)) return readAuthorityKey(file);
    throw new UsageError(`${file} does not exist; pass the fleet's authority.pub with --authority <file>`);
  }

  /**
   * Trusts only the key in `--authority`, or else the current and former keys of the fleet directory.
   * @param warn reports each use of a former key, because the authority may have replaced that key after a theft
   */
  createKeyFinder(given: string | undefined, warn: (text: string) => void): KeyFinder {
    const present = this.readTrustedKey(given);
    return ({ policy }, round) => {
      const former = given === undefined ? listFormerKeys(this.fleet) : [];
      if (former.length === 0) return present;
      const { fleet } = policyMessage.decode(policy.body);
      const key = [present, ...former].find((known) => isSignedBy(policyMessage, fleet, policy, known)) ?? present;
      const prefix = round === undefined ? '' : `round ${round}: `;
      if (key !== present) warn(`${prefix}verified with a former authority key, from before a hand-over`);
      return key;
    };
  }

  /** @param url defaults to the fleet's coordinator */
  async withCoordinator<Reply>(
    url: string | undefined,
    { tokenFile, operator, onCertificates }: Credentials,
    ask: (client: CoordinatorClient) => Promise<Reply>,
  ): Promise<Reply> {
    const caFile = url === undefined ? this.findMemberNode()?.coordinatorCaFile : undefined;
    const ca = caFile === undefined ? undefined : readCertificates(settingName('coordinatorCaFile'), caFile);
    const credentials = { tokenFile, operator, directory: this.fleet, ca, onCertificates };
    return withCoordinator(this.coordinatorUrl(url), credentials, ask).catch((error: unknown) => {
      this.hasPreferredFleet ||= tokenFile === undefined && error instanceof SecaggError && isReadDenied(error);
      throw error;
    });
  }

  /**
   * @param url defaults to the local node
   * @param file the file with the node's bearer token; a local node's configuration supplies the default
   */
  withRouterNode<Reply>(
    url: string | undefined,
    file: string | undefined,
    ask: (node: RouterNodeClient) => Promise<Reply>,
  ): Promise<Reply> {
    if (url !== undefined) return withRouterNode(url, file, ask, () => this.findNodeToken(url));
    const node = this.findNode();
    if (node) return withRouterNode(getServiceUrl(node), file, ask, () => readOwnToken(node));
    throw new UsageError(`you have set up no node here; pass its URL, or ${adviseOnMissingNode(this, 'secagg start')}`);
  }
}
