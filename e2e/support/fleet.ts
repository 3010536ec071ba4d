/**
 * The fleet of the end-to-end tests. The CLI creates it with the recommended policy, its services are embedded, and its
 * rounds are held until the test drives them.
 *
 * @example
 * ```ts
 * const fleet = new Fleet();
 * afterAll(() => fleet.close());
 *
 * await fleet.start({ options: '--models m --tasks chat', isExact: true });
 * await fleet.observe('router-0', 10);
 * const { signal } = await fleet.readResult(await fleet.runRound());
 * ```
 */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { removeDirectory } from '@secagg/test-support/platform';
import { CoordinatorClient, type IngestAnswer, RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { type PublishedResult } from '@secagg/protocol';
import { signRead } from '@secagg/protocol/internal';
import { freePort } from '@secagg/test-support/ports';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { FleetDirectory } from '../../apps/cli/src/authority/directory/fleet-directory';
import { readJson } from '../../apps/cli/src/files';
import { findReaderKeys } from '../../apps/cli/src/reader-keys';
import { withCoordinator } from '../../apps/cli/src/services';
import { secagg } from '../../apps/cli/test/support/secagg';
import { createNodeConsent, listInitOptions, type PolicyChoice } from './policies';
import { type App, type Environment, type Running, Services } from './services';

/** Returns the script of a service that runs as a process, such as `findShippedProgram` or the result of `extractRelease`. */
export type Program = (app: App) => string | Promise<string>;

type Output = Record<string, unknown>;

const home = process.cwd();
/** The smallest fleet that the recommended policy allows. */
const FIVE_ROUTERS = Array.from({ length: 5 }, (_, i) => `router-${i}`);
/** Only guards against hangs. */
const WAIT_LIMIT_MS = 120_000;

export class Fleet {
  readonly root = mkdtempSync(join(tmpdir(), 'secagg-fleet-'));
  readonly directory = new FleetDirectory(this.at('fleet'));
  readonly services = new Services();
  /** The nodes that are running. */
  readonly nodes = new Map<string, Running & { readonly client: RouterNodeClient }>();
  coordinator: Running | undefined;
  url = '';
  cluster = '';
  /** If this is set, services that start from now on run as processes. */
  program: Program | undefined;
  protected coordinatorFile = this.directory.at('parties', 'coordinator', 'coordinator.json');
  protected operator = 'operator';
  private consent: Environment = {};
  private installedClock: ShiftedClock | undefined;
  private reader: { readonly url: string; readonly client: CoordinatorClient } | undefined;
  private readonly clients: { close(): Promise<void> }[] = [];

  constructor(
    readonly ids: readonly string[] = FIVE_ROUTERS,
    readonly name = 'acme',
  ) {}

  /** The clock of the test and of every service. */
  get clock(): ShiftedClock {
    return (this.installedClock ??= ShiftedClock.install());
  }

  /** A client of the coordinator that signs its reads with the keys in the fleet directory. */
  get client(): CoordinatorClient {
    if (this.reader?.url !== this.url) {
      const { keys } = findReaderKeys({ directory: this.directory });
      const sign = keys && this.directory.policy().readers === 'members';
      const client = new CoordinatorClient({
        url: this.url,
        signRead: sign ? (target, atMs) => signRead(keys, target, atMs) : undefined,
      });
      this.clients.push(client);
      this.reader = { url: this.url, client };
    }
    return this.reader.client;
  }

  at(...names: string[]): string {
    return join(this.root, ...names);
  }

  /** Runs the CLI in this process, and leaves the working directory set to the fleet's root. */
  async secagg(...args: string[]): Promise<Output> {
    process.chdir(this.root);
    const { status, out, err } = await secagg(...args);
    if (status !== 0) throw new Error(`secagg ${args.join(' ')}: ${out}${err}`);
    return JSON.parse(out) as Output;
  }

  /** Splits the line at spaces. Pass absolute paths in `args`, because the temporary directory can contain spaces. */
  operate(line: string, ...args: string[]): Promise<Output> {
    return this.secagg(...line.trim().split(' '), ...args, '--json');
  }

  /** Creates the fleet, admits all nodes, and starts every service. */
  async start(choice: PolicyChoice = {}, nodeSettings: Environment = {}): Promise<void> {
    await this.initialise(choice);
    await this.startCoordinator();
    await this.enrol();
    await this.startNodes(nodeSettings);
  }

  /** Runs `fleet init`, and replaces the schedule with rounds that the test starts, unless `isScheduled` is set. */
  async initialise(choice: PolicyChoice & { readonly isScheduled?: true } = {}): Promise<Output> {
    this.url = `http://127.0.0.1:${await freePort()}`;
    const options = listInitOptions(this.ids, choice);
    const created = await this.secagg('fleet', 'init', this.name, '--json', '--coordinator', this.url, ...options);
    this.cluster = String(created.cluster);
    this.consent = createNodeConsent(choice);
    this.configure({ durationMs: HELD_ROUND_MS, ...(!choice.isScheduled && { trigger: { kind: 'manual' } }) });
    return created;
  }

  /** Changes the cluster's plan and other fields in the coordinator's configuration file. */
  configure(plan: object, config: object = {}): void {
    const { clusters, ...saved } = readJson(this.coordinatorFile) as { clusters: object[] };
    const changed = { ...saved, ...config, clusters: [{ ...clusters[0], ...plan }] };
    writeFileSync(this.coordinatorFile, JSON.stringify(changed));
  }

  async startCoordinator(environment: Environment = {}, program = this.program): Promise<Running> {
    this.coordinator = await this.launch('coordinator', this.coordinatorFile, environment, program);
    this.url = this.coordinator.url;
    return this.coordinator;
  }

  /** Returns the arguments with which a node joins. Invites the node with `options`, unless `--nodes` has done so. */
  async invite(id: string, options = ''): Promise<string[]> {
    let invitation = `@${this.directory.at('invitations', `${id}.txt`)}`;
    if (!existsSync(invitation.slice(1))) {
      const { invitations } = await this.operate(`routers invite ${id} ${options}`);
      invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1) as string;
    }
    return ['join', this.url, invitation, '--dir', this.at(id)];
  }

  /** Lets the nodes join with these options, and approves them. Returns what `join` has printed for each. */
  async enrol(ids = this.ids, options = ''): Promise<Output[]> {
    const joined: Output[] = [];
    const flags = options.split(' ').filter(Boolean);
    for (const id of ids) joined.push(await this.secagg(...(await this.invite(id)), ...flags, '--json'));
    await this.operate('routers approve --all');
    return joined;
  }

  async startNode(id: string, settings: Environment = {}, program = this.program): Promise<Running> {
    const environment = { ...HELD_SLOT, SECAGG_PORT: '0', SECAGG_RETRY_MAX_MS: '300', ...this.consent, ...settings };
    const node = await this.launch('router-node', this.findNodeConfig(id), environment, program);
    const tokenFile = this.at(id, 'token.key');
    const token = existsSync(tokenFile) ? readFileSync(tokenFile, 'utf8').trim() : undefined;
    const client = new RouterNodeClient({ url: node.url, token, timeoutMs: WAIT_LIMIT_MS });
    this.clients.push(client);
    this.nodes.set(id, Object.assign(node, { client }));
    return node;
  }

  /** Starts the nodes that are not running yet, and waits until all are connected. */
  async startNodes(settings: Environment = {}): Promise<void> {
    await Promise.all(this.ids.filter((id) => !this.nodes.has(id)).map((id) => this.startNode(id, settings)));
    await this.waitForNodes();
  }

  /** Waits until every running node polls for rounds. The first period covers only the reports that arrive later. */
  waitForNodes(): Promise<void> {
    // Even a fleet that anyone can read shows this count only to an operator.
    return withCoordinator(this.url, { directory: this.directory }, (client) => {
      const isConnected = async () => Number((await client.overview()).clusters[0].waiting) >= this.nodes.size;
      return eventually('every node to poll', isConnected, WAIT_LIMIT_MS);
    });
  }

  /** Kills a node's process, or closes an embedded node. */
  async stopNode(id: string): Promise<void> {
    await this.node(id).stop();
    this.nodes.delete(id);
  }

  node(id: string): Running & { readonly client: RouterNodeClient } {
    const found = this.nodes.get(id);
    if (!found) throw new Error(`${id} is not running`);
    return found;
  }

  status(id: string): Promise<RouterNodeStatus> {
    return this.node(id).client.status();
  }

  /** Reports successful requests for the pair `m:chat`. */
  observe(id: string, count: number): Promise<IngestAnswer> {
    const row = { model: 'm', task: 'chat', success: true, latency_s: 1 };
    return this.node(id).client.postObservations(Array.from({ length: count }, () => row));
  }

  /** Waits for a node's first priors. Until then, the first two releases reject rankings although they listen. */
  waitForPriors(id: string): Promise<void> {
    return eventually(`the first priors of ${id}`, async () => {
      const response = await fetch(`${this.node(id).url}/v1/priors`);
      await response.arrayBuffer();
      return response.ok;
    });
  }

  /** Starts a round as soon as the fleet has a committee, and skips the rest of the period if there is one. */
  async startRound(options = ''): Promise<HeldRound> {
    const operator = this.directory.at('parties', this.operator);
    const command = `round start ${this.url} --cluster ${this.cluster} ${options}`;
    let round = 0;
    let problem = '';
    const start = async (): Promise<boolean> => {
      try {
        round = Number((await this.operate(command, '--operator', operator)).round);
        return true;
      } catch (error) {
        problem = String(error);
        const dueAt = /is due at (\S+) at the earliest/.exec(problem)?.[1];
        if (dueAt) this.clock.advanceTo(Date.parse(dueAt) + 1);
        else await pause(200);
        return false;
      }
    };
    if (!(await pollUntil(start, WAIT_LIMIT_MS))) throw new Error(problem);
    return this.waitForRound(round - 1);
  }

  /** Waits until the coordinator has announced a round above `after`. */
  waitForRound(after = 0): Promise<HeldRound> {
    return HeldRound.waitForAnnouncement(this.clock, this.client, this.cluster, after);
  }

  /** Lets these nodes contribute, and waits until each has verified the published round. Returns the round's number. */
  async finishRound(round: HeldRound, ids: readonly string[] = [...this.nodes.keys()]): Promise<number> {
    const status = await round.finish(ids.map((id) => this.node(id).client));
    expect(status).toMatchObject({ phase: 'published' });
    for (const id of ids) await this.waitUntilSettled(id, round.number);
    return round.number;
  }

  /** Starts and finishes a round that closes as soon as these nodes have contributed. Returns its number. */
  async runRound(ids: readonly string[] = [...this.nodes.keys()], options = ''): Promise<number> {
    return this.finishRound(await this.startRound(`--max-participants ${ids.length} ${options}`), ids);
  }

  waitUntilSettled(id: string, round: number): Promise<void> {
    return eventually(`${id} to settle round ${round}`, async () =>
      (await this.status(id)).participations.some(
        (entry) => entry.round === round && !['prepared', 'sent'].includes(entry.state),
      ),
    );
  }

  /** Returns the result that the CLI recomputes from a round's transcript. */
  async readResult(round: number): Promise<PublishedResult> {
    const result = await this.operate(`round result ${this.url} --cluster ${this.cluster} --round ${round}`);
    return result as unknown as PublishedResult;
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.splice(0).map((client) => client.close()));
    await this.services.close();
    this.installedClock?.uninstall();
    this.installedClock = undefined;
    process.chdir(home);
    removeDirectory(this.root);
  }

  protected findNodeConfig(id: string): string | undefined {
    return this.at(id, 'router-node.json');
  }

  private async launch(app: App, file: string | undefined, settings: Environment, program: Program | undefined) {
    // This also installs the clock, which an embedded service needs before it starts.
    const { environment: clock } = this.clock;
    if (!program) return this.services.embed(app, file, settings);
    const NODE_OPTIONS = `${clock.NODE_OPTIONS} ${settings.NODE_OPTIONS ?? ''}`;
    const environment = { ...clock, ...settings, NODE_OPTIONS, ...(file && { SECAGG_CONFIG: file }) };
    return this.services.spawn({ name: app, script: await program(app), cwd: this.root, environment });
  }
}
