/** Sets up a fleet with certificates and configuration that are issued by hand, instead of through invitations. */
import { writeFileSync } from 'node:fs';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { type Fleet, NODE_DEFAULTS } from './fleet';
import { type Environment } from './services';

/**
 * Creates the authority, certificates, roster, keys and configuration. All routers are committee candidates.
 * @param options the options of `fleet init`
 * @param plan overrides the plan of the coordinator's cluster
 */
export async function setUpManually(fleet: Fleet, options: readonly string[], plan: object = {}): Promise<void> {
  fleet.operator = 'alice';
  const init = `fleet init ${fleet.name} --cluster eu --owners one --dev --readers anyone --models m --tasks chat`;
  const created = await fleet.operate(init, ...options);
  fleet.cluster = String(created.cluster);
  for (const id of fleet.ids) {
    await fleet.secagg('fleet', 'issue', id, '--roles', 'router,committee');
    writeFileSync(fleet.at(`${id}.store.key`), Buffer.from(id.padEnd(32, '.')), { mode: 0o600 });
  }
  await fleet.secagg('fleet', 'issue', 'coordinator', '--roles', 'coordinator');
  await fleet.secagg('fleet', 'issue', fleet.operator, '--roles', 'operator');
  await fleet.secagg('fleet', 'roster');
  fleet.getNodeSetup = (id) => ({ environment: createNodeEnvironment(fleet, id) });
  fleet.coordinatorFile = fleet.at('coordinator.json');
  writeFileSync(
    fleet.coordinatorFile,
    JSON.stringify({
      port: 0,
      dataDir: 'data-coordinator',
      identityKeyFile: 'fleet/parties/coordinator/identity.key',
      authorityKeyFile: 'fleet/authority.pub',
      policyFile: 'fleet/policy.cbor',
      rosterFile: 'fleet/roster.cbor',
      freshnessFile: 'fleet/freshness.cbor',
      autoEpochs: false,
      clusters: [{ cluster: fleet.cluster, keys: ['m:chat'], durationMs: HELD_ROUND_MS, ...plan }],
    }),
  );
}

const createNodeEnvironment = (fleet: Fleet, id: string): Environment => ({
  ...NODE_DEFAULTS,
  SECAGG_ID: id,
  SECAGG_CLUSTER: fleet.cluster,
  SECAGG_COORDINATOR_URL: fleet.url,
  SECAGG_DATA_DIR: fleet.at(`data-${id}`),
  SECAGG_IDENTITY_KEY_FILE: fleet.directory.at('parties', id, 'identity.key'),
  SECAGG_AUTHORITY_KEY_FILE: fleet.directory.at('parties', id, 'authority.pub'),
  SECAGG_STORE_KEY_FILE: fleet.at(`${id}.store.key`),
  // In a group of two, one router may be a corrupt committee member.
  SECAGG_MIN_HONEST_PER_GROUP: '1',
  SECAGG_MAX_REQUESTS_PER_ROUND: '1000',
});

export function startEpoch(fleet: Fleet): Promise<Record<string, unknown>> {
  return fleet.secagg('epoch', 'start', fleet.url, '--operator', `fleet/parties/${fleet.operator}`);
}
