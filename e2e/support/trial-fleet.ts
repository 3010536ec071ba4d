/** A test fleet that is created with the CLI and runs its services as real processes. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type IngestAnswer, RouterNodeClient } from '@secagg/client';
import { bundled } from '@secagg/testbed/bundles';
import { Launcher } from '@secagg/sandbox/launcher';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';

const home = process.cwd();

export interface Running {
  readonly process: ServiceProcess;
  readonly url: string;
  log(): string;
}

export class TrialFleet {
  readonly folder: string;
  readonly nodes = new Map<string, Running>();
  cluster = '';
  private readonly launcher = new Launcher();
  private cliEnvironment: Readonly<Record<string, string>> = {};
  coordinator: Running | undefined;
  /** Returns the entry point for services started from now on. */
  program: (app: 'coordinator' | 'router-node') => string | Promise<string> = bundled;

  constructor(
    readonly ids: readonly string[],
    readonly name = 'trial',
  ) {
    this.folder = mkdtempSync(join(tmpdir(), 'secagg-trial-'));
  }

  at(...names: string[]): string {
    return join(this.folder, ...names);
  }

  /** Seals the operator's key, so that the CLI has to decrypt it with alice's store key. */
  async sealOperator(): Promise<void> {
    writeFileSync(this.at('alice.store.key'), Buffer.from('alice'.padEnd(32, '.')), { mode: 0o600 });
    await this.secagg(
      'identity',
      'seal',
      'fleet/parties/alice/identity.key',
      '--id',
      'alice',
      '--store-key',
      'alice.store.key',
    );
    this.cliEnvironment = { SECAGG_STORE_KEY_FILE: 'alice.store.key' };
  }

  /** Runs the CLI in this process, and leaves the working directory set to the fleet's directory. */
  async secagg(...args: string[]): Promise<Record<string, unknown>> {
    process.chdir(this.folder);
    Object.assign(process.env, this.cliEnvironment);
    const { status, out, err } = await secagg(...args);
    // Remove the variables, because another fleet in the same test has different keys.
    for (const name of Object.keys(this.cliEnvironment)) delete process.env[name];
    if (status !== 0) throw new Error(`secagg ${args.join(' ')}: ${out}${err}`);
    return JSON.parse(out) as Record<string, unknown>;
  }

  /** Creates the authority, certificates, roster and keys. All routers are committee candidates. */
  async create(options: readonly string[]): Promise<void> {
    const { ids } = this;
    ({ cluster: this.cluster } = (await this.secagg('fleet', 'init', this.name, '--cluster', 'eu', ...options)) as {
      cluster: string;
    });
    for (const id of ids) {
      await this.secagg('fleet', 'issue', id, '--roles', 'router,committee');
      writeFileSync(this.at(`${id}.store.key`), Buffer.from(id.padEnd(32, '.')), { mode: 0o600 });
    }
    await this.secagg('fleet', 'issue', 'coordinator', '--roles', 'coordinator');
    await this.secagg('fleet', 'issue', 'alice', '--roles', 'operator');
    await this.secagg('fleet', 'roster');
  }

  async startCoordinator(
    plan: object,
    config: object = {},
    environment: Readonly<Record<string, string>> = {},
  ): Promise<Running> {
    writeFileSync(
      this.at('coordinator.json'),
      JSON.stringify({
        port: 0,
        dataDir: 'data-coordinator',
        identityKeyFile: 'fleet/parties/coordinator/identity.key',
        authorityKeyFile: 'fleet/authority.pub',
        policyFile: 'fleet/policy.cbor',
        rosterFile: 'fleet/roster.cbor',
        freshnessFile: 'fleet/freshness.cbor',
        autoEpochs: false,
        clusters: [{ cluster: this.cluster, keys: ['m:chat'], ...plan }],
        ...config,
      }),
    );
    this.coordinator = await this.start('coordinator', { SECAGG_CONFIG: 'coordinator.json', ...environment });
    return this.coordinator;
  }

  /** @param coordinatorUrl the URL that the node connects to, such as that of a proxy */
  async startNode(
    id: string,
    environment: Readonly<Record<string, string>> = {},
    coordinatorUrl = this.origin,
  ): Promise<void> {
    this.nodes.set(
      id,
      await this.start('router-node', {
        SECAGG_ID: id,
        SECAGG_CLUSTER: this.cluster,
        SECAGG_COORDINATOR_URL: coordinatorUrl,
        SECAGG_PORT: '0',
        SECAGG_DATA_DIR: `data-${id}`,
        SECAGG_IDENTITY_KEY_FILE: `fleet/parties/${id}/identity.key`,
        SECAGG_AUTHORITY_KEY_FILE: `fleet/parties/${id}/authority.pub`,
        SECAGG_STORE_KEY_FILE: `${id}.store.key`,
        // In a group of two, one router may be a corrupt committee member.
        SECAGG_MIN_HONEST_PER_GROUP: '1',
        SECAGG_RETRY_MAX_MS: '300',
        SECAGG_PREPARE_MS: '1000',
        SECAGG_MAX_REQUESTS_PER_ROUND: '1000',
        ...environment,
      }),
    );
  }

  /** Waits for a node's first priors. Until then, the first two releases reject rankings although they listen. */
  waitForPriors(id: string): Promise<void> {
    return eventually(`the first priors of ${id}`, async () => {
      const response = await fetch(`${this.node(id).url}/v1/priors`);
      await response.arrayBuffer();
      return response.ok;
    });
  }

  node(id: string): Running {
    const found = this.nodes.get(id);
    if (!found) throw new Error(`${id} was not started`);
    return found;
  }

  get origin(): string {
    if (!this.coordinator) throw new Error('the coordinator was not started');
    return this.coordinator.url;
  }

  async ask<T>(id: string, question: (client: RouterNodeClient) => Promise<T>): Promise<T> {
    const client = new RouterNodeClient({ url: this.node(id).url });
    try {
      return await question(client);
    } finally {
      await client.close();
    }
  }

  status(id: string) {
    return this.ask(id, (client) => client.status());
  }

  observe(id: string, n: number): Promise<IngestAnswer> {
    return this.ask(id, (client) =>
      client.postObservations(
        Array.from({ length: n }, () => ({ model: 'm', task: 'chat', success: true, latency_s: 1 })),
      ),
    );
  }

  startEpoch(): Promise<Record<string, unknown>> {
    return this.secagg('epoch', 'start', this.origin, '--operator', 'fleet/parties/alice');
  }

  async startRound(durationMs: number): Promise<number> {
    const started = await this.secagg(
      'round',
      'start',
      this.origin,
      '--operator',
      'fleet/parties/alice',
      '--cluster',
      this.cluster,
      '--duration-ms',
      String(durationMs),
      '--send-delay-ms',
      '100',
    );
    return started.round as number;
  }

  outcome(round: number): Promise<Record<string, unknown>> {
    return this.secagg(
      'round',
      'status',
      this.origin,
      '--cluster',
      this.cluster,
      '--round',
      String(round),
      '--wait-s',
      '50',
    );
  }

  settled(id: string, round: number): Promise<void> {
    return eventually(`${id} has settled round ${round}`, async () =>
      (await this.status(id)).participations.some(
        (each) => each.round === round && ['included', 'left_out'].includes(each.state),
      ),
    );
  }

  async remove(): Promise<void> {
    await this.launcher.killAll();
    process.chdir(home);
    rmSync(this.folder, { recursive: true, force: true });
  }

  private async start(name: 'coordinator' | 'router-node', environment: Record<string, string>): Promise<Running> {
    const said: string[] = [];
    const service = this.launcher.spawn({
      name,
      script: await this.program(name),
      cwd: this.folder,
      environment,
      onLine: (line) => said.push(line),
    });
    return { process: service, url: await service.url, log: () => said.join('\n') };
  }
}

export const kill = ({ process }: Running): Promise<unknown> => process.kill();
