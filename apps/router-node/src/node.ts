/** The dependencies that all components of the node share. */
import { CoordinatorClient } from '@secagg/client';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { type Aliases, createAliases } from '@secagg/gateway-formats/aliases';
import { systemRandom } from '@secagg/host/identity-file';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { type Environment } from '@secagg/host/settings/read-settings';
import { type ServiceContext } from '@secagg/host/start-service';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { ReceivedCertificates } from '@secagg/host/tls/tls-expiry';
import { type Traces } from '@secagg/host/traces';
import { createMetrics, type RouterNodeMetrics } from '@secagg/metrics';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { type RouterContext } from '@secagg/protocol/internal/core/router/state';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type RandomBytes } from '@secagg/schema';
import { type Logger } from 'pino';
import { type Config } from './config';
import { CoordinatorContact } from './connection/coordinator-contact';
import { FleetTracker } from './connection/fleet-tracker';
import { NetworkWarnings } from './connection/network-warnings';
import { OwnIdentity, type StartFiles } from './secrets/key-files';
import { logChangedCandidates } from './conditions/changed-candidates';
import { Warnings } from './conditions/warning-list';

export interface Node {
  readonly config: Config;
  /** Supplies the proxy variables for outgoing requests. */
  readonly environment: Environment;
  readonly context: RouterContext;
  readonly identity: OwnIdentity;
  readonly client: CoordinatorClient;
  readonly contact: CoordinatorContact;
  /** The TLS certificates of the latest connection to the coordinator. */
  readonly certificates: ReceivedCertificates;
  readonly network: NetworkWarnings;
  readonly fleet: FleetTracker;
  readonly metrics: RouterNodeMetrics;
  /** Maps the gateway's model and task names to the fleet's names. */
  readonly aliases: Aliases;
  readonly log: Logger;
  readonly warnings: Warnings;
  readonly tasks: BackgroundTasks;
  readonly traces: Traces;
  readonly random: RandomBytes;
  readonly now: () => number;
  /** Forces a garbage collection, because node:crypto keys stay in memory until they are collected. */
  readonly collectGarbage: () => void;
}

export function createNode(
  { config, logger: parent, environment, tasks, now, collectGarbage, ownsProcess }: ServiceContext<Config>,
  { authorityKey, identity: file, storeKey, ca, aliases }: StartFiles,
  traces: Traces,
): Node {
  const formatCluster = (cluster: string) => (cluster === config.cluster ? (config.clusterName ?? cluster) : cluster);
  const log = parent.child({}, { serializers: { cluster: formatCluster } });
  if (!file.sealed)
    log.warn('the identity key is stored unencrypted; run `secagg identity seal` to seal it under the store key');
  const identity = new OwnIdentity(config.id, config.identityKeyFile, file, storeKey?.sealing);
  const warnings = new Warnings(now, log);
  const network = new NetworkWarnings(now, log);
  warnings.addDetector(() => network.list());
  const contact = new CoordinatorContact(now, config.retryMaxMs, network);
  const certificates = new ReceivedCertificates();
  const client = new CoordinatorClient({
    // A standalone node does not start the loops that use this client.
    url: config.coordinatorUrl ?? 'http://coordinator.invalid',
    // Each followed round uses one connection for its long poll.
    connections: 32,
    onDate: (atMs) => contact.recordResponseDate(atMs),
    onCertificates: certificates.record,
    signRead: (target, atMs) =>
      signRead({ authorityKey, party: identity.id, secretKeys: [identity.secretKey, identity.nextKey] }, target, atMs),
    // A node inside another program trusts only what that program does.
    ca: ca ?? (ownsProcess ? readCoordinatorTrust() : undefined),
    environment: config.standalone ? {} : environment,
  });
  const fleet = new FleetTracker(authorityKey, client, contact, log, now);
  fleet.onAccepted.push((view) => logChangedCandidates(view, config, log));
  const metrics = createMetrics({ app: 'router-node', processMetrics: ownsProcess });
  metrics.clustersKnown(config.standalone ? [] : [config.cluster]);
  return {
    config,
    environment,
    context: createContext(config, identity),
    identity,
    client,
    contact,
    certificates,
    network,
    fleet,
    metrics,
    aliases: createAliases(aliases),
    log,
    warnings,
    tasks,
    traces,
    random: systemRandom,
    now,
    collectGarbage,
  };
}

function createContext(config: Config, identity: Identity): RouterContext {
  return {
    identity,
    limits: {
      privacyUnit: config.privacyUnit,
      maxRoundRhoUnits: rhoToBudgetUnits(config.maxRoundRho),
      budget: {
        units: rhoToBudgetUnits(config.budgetRho),
        window: config.budgetWindowDays === 0 ? 'lifetime' : { days: config.budgetWindowDays },
      },
      budgetProtects: config.budgetProtects,
      minHonestPerGroup: config.minHonestPerGroup,
      unsafeNoNoise: config.unsafeNoNoise,
    },
  };
}
