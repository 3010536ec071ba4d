/**
 * A fleet whose certificates and configuration are issued by hand, which every release supports. Use it for earlier
 * releases, for the policies of fleets without `--owners`, and for a node that needs no coordinator.
 */
import { writeFileSync } from 'node:fs';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { Fleet } from './fleet';
import { type Environment, type Running } from './services';

export class TrialFleet extends Fleet {
  protected override coordinatorFile = this.at('coordinator.json');
  protected override operator = 'alice';

  constructor(ids: readonly string[], name = 'trial') {
    super(ids, name);
  }

  /** Creates the authority, certificates, roster, keys and configuration. All routers are committee candidates. */
  async create(options: readonly string[], plan: object = {}): Promise<void> {
    this.cluster = String((await this.secagg('fleet', 'init', this.name, '--cluster', 'eu', ...options)).cluster);
    for (const id of this.ids) {
      await this.secagg('fleet', 'issue', id, '--roles', 'router,committee');
      writeFileSync(this.at(`${id}.store.key`), Buffer.from(id.padEnd(32, '.')), { mode: 0o600 });
    }
    await this.secagg('fleet', 'issue', 'coordinator', '--roles', 'coordinator');
    await this.secagg('fleet', 'issue', this.operator, '--roles', 'operator');
    await this.secagg('fleet', 'roster');
    writeFileSync(
      this.coordinatorFile,
      JSON.stringify({
        port: 0,
        dataDir: 'data-coordinator',
        identityKeyFile: 'fleet/parties/coordinator/identity.key',
        authorityKeyFile: 'fleet/authority.pub',
        policyFile: 'fleet/policy.cbor',
        rosterFile: 'fleet/roster.cbor',
        freshnessFile: 'fleet/freshness.cbor',
        autoEpochs: false,
        clusters: [{ cluster: this.cluster, keys: ['m:chat'], durationMs: HELD_ROUND_MS, ...plan }],
      }),
    );
  }

  override startNode(id: string, settings: Environment = {}, program = this.program): Promise<Running> {
    const environment = {
      SECAGG_ID: id,
      SECAGG_CLUSTER: this.cluster,
      SECAGG_COORDINATOR_URL: this.url,
      SECAGG_DATA_DIR: this.at(`data-${id}`),
      SECAGG_IDENTITY_KEY_FILE: this.directory.at('parties', id, 'identity.key'),
      SECAGG_AUTHORITY_KEY_FILE: this.directory.at('parties', id, 'authority.pub'),
      SECAGG_STORE_KEY_FILE: this.at(`${id}.store.key`),
      // In a group of two, one router may be a corrupt committee member.
      SECAGG_MIN_HONEST_PER_GROUP: '1',
      SECAGG_MAX_REQUESTS_PER_ROUND: '1000',
    };
    return super.startNode(id, { ...environment, ...settings }, program);
  }

  /** Starts every node, and forms the first committee. */
  override async startNodes(settings: Environment = {}): Promise<void> {
    await Promise.all(this.ids.map((id) => this.startNode(id, settings)));
    await this.startEpoch();
  }

  startEpoch(): Promise<Record<string, unknown>> {
    return this.secagg('epoch', 'start', this.url, '--operator', `fleet/parties/${this.operator}`);
  }

  protected override findNodeConfig(): undefined {
    return undefined;
  }
}
