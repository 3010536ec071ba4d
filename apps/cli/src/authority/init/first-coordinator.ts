/** Creates the operator and the configured coordinator that a new fleet needs before it can invite routers. */
import { copyFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { MONITOR_TOKEN_FILE } from '@secagg/host/monitor/monitor-token';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { certify, signNextRoster } from '../signing/documents';
import { jsonText, writeSecret } from '../../base/files';
import { getHost, isLoopbackUrl } from '../../fleet-directory/coordinator-url';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { createMonitorToken } from '../../node/monitor-token';
import { chooseRetentionDays } from '../policy/capacity';
import { createFirstPlan, createFirstVectorPlan, TRANSCRIPT_RETENTION_DAYS } from '../policy/first-plan';
import { type FleetDraft } from './fleet-draft';
import { type CoordinatorConfiguration } from '../../base/configuration-types';

const DAYS = 365;
const DOCUMENTS = ['policy.cbor', 'roster.cbor', 'freshness.cbor'] as const;

/** Returns the path of the coordinator's configuration. */
export function addCoordinator(directory: FleetDirectory, draft: FleetDraft, url: string): string {
  const { authority, policy, content, localRounds, cost, capacity } = draft;
  const { clusters } = policy.terms;
  const [cluster] = clusters;
  const subjects = (['coordinator', 'operator'] as const).map((id) => ({
    ...directory.partyKey(id),
    id,
    roles: [id],
    organisation: authority.fleet,
    days: DAYS,
  }));
  certify(directory, authority, subjects);
  directory.writeRecord({ ...directory.record(), coordinator: url });
  signNextRoster(directory);
  const own = directory.at('parties', 'coordinator');
  const documents = DOCUMENTS.filter((name) => name !== 'freshness.cbor' || directory.freshness() !== undefined);
  for (const name of documents) copyFileSync(directory.at(name), join(own, name));
  const retentionDays = capacity ? chooseRetentionDays(capacity) : TRANSCRIPT_RETENTION_DAYS;
  const configuration: CoordinatorConfiguration = {
    ...chooseListenAddress(url),
    dataDir: 'data',
    identityKeyFile: 'identity.key',
    authorityKeyFile: 'authority.pub',
    policyFile: 'policy.cbor',
    rosterFile: 'roster.cbor',
    freshnessFile: documents.length === DOCUMENTS.length ? 'freshness.cbor' : undefined,
    monitorTokenFile: MONITOR_TOKEN_FILE,
    transcriptRetentionMs: 'vector' in content ? undefined : retentionDays * DAY_MS,
    clusters: [
      {
        cluster: cluster.cluster,
        name: Object.keys(directory.record().clusters)[0],
        ...('vector' in content ? createFirstVectorPlan(cluster, cost) : createFirstPlan(cluster, cost)),
        ...content,
        ...localRounds,
      },
    ],
  };
  createMonitorToken(own, configuration);
  const path = join(own, 'coordinator.json');
  writeSecret(path, jsonText(configuration));
  return path;
}

/** Listens on loopback behind a TLS proxy, and on all addresses if other machines connect directly. */
function chooseListenAddress(url: string): Pick<CoordinatorConfiguration, 'host' | 'port'> {
  const { protocol, port } = new URL(url);
  if (protocol !== 'http:') return { host: '127.0.0.1', port: 8400 };
  const loopback = isIP(getHost(url)) ? getHost(url) : '127.0.0.1';
  return { host: isLoopbackUrl(url) ? loopback : '::', port: Number(port || 80) };
}
