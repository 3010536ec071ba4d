/**
 * The fleet of services for tests. It owns a temporary directory, a clock and the running services, and it holds each
 * round until the test drives it. `start` creates it with the CLI and the recommended policy. For other ways to create
 * its files, see ../README.md.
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
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { removeDirectory } from '@secagg/test-support/platform';
import {
  CoordinatorClient,
  type IngestAnswer,
  type PublishedSignal,
  RouterNodeClient,
  type RouterNodeStatus,
} from '@secagg/client';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { READ_HEADER } from '@secagg/schema/internal/messages/read-proof';
import { freePort } from '@secagg/test-support/ports';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { fetchWithToken, findNodeToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { readJson } from '../../apps/cli/src/base/files';
import { readServiceSetUp } from '../../apps/cli/src/node/local-set-up';
import { createLocalOwner } from '../../apps/cli/src/requests/node-owner';
import { findReaderKeys } from '../../apps/cli/src/requests/reader-keys';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { createNodeConsent, listInitOptions, type PolicyChoice } from './policies';
import { type App, type Environment, type Running, Services } from './services';

/** Finds the script of a service's process. Use `findShippedProgram`, or the result of `lastRelease`. */
export type Program = (app: App) => string | Promise<string>;

/** The configuration with which a node starts. The environment overrides the file. */
interface NodeSetup {
  readonly file?: string;
  readonly environment?: Environment;
}

type Output = Record<string, unknown>;

/** A node listens on any free port, and reconnects quickly after its coordinator has restarted. */
export const NODE_DEFAULTS = { SECAGG_PORT: '0', SECAGG_RETRY_MAX_MS: '300' };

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
  /** Receives each line that a service's process prints. */
  onLine: ((party: string, line: string) => void) | undefined;
  /** Changes the command of a service's process. */
  wrap: ((command: readonly string[]) => readonly string[]) | undefined;
  /** A login token. If this is set, `client` sends it instead of signing its reads. */
  token = '';
  /** The party that starts rounds. */
  operator = 'operator';
  coordinatorFile = this.directory.at('parties', 'coordinator', 'coordinator.json');
  /** Returns the directory in which a node has joined. */
  locateNode = (id: string): string => this.at(id);
  /** By default, a node starts from the file that `enrol` has written. */
  getNodeSetup = (id: string): NodeSetup => ({
    file: join(this.locateNode(id), 'router-node.json'),
    environment: { ...NODE_DEFAULTS, ...this.consent },
  });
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

  /** A client of the coordinator that reads with the login token, or with the keys in the fleet directory. */
  get client(): CoordinatorClient {
    if (this.reader?.url !== this.url) {
      const client = this.createClient();
      this.clients.push(client);
      this.reader = { url: this.url, client };
    }
    return this.reader.client;
  }

  /** Makes `client` read the keys in the fleet directory again, after a rotation. */
  resetClient(): void {
    this.reader = undefined;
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

  /**
   * Runs a command that may fail. Unlike `operate`, it passes `--dir` and leaves the working directory unchanged, so
   * a later command without `--dir` cannot find the fleet's keys.
   */
  run(line: string, directory = 'fleet', ...args: string[]): ReturnType<typeof secagg> {
    return secagg(...line.split(' '), ...args, '--dir', this.at(directory));
  }

  /** Like `run`, but expects success without anything on standard error, and returns the output. */
  json(line: string, directory = 'fleet'): Promise<Output> {
    return json(...line.split(' '), '--dir', this.at(directory), '--json');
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
    const args = [this.name, '--coordinator', this.url, ...listInitOptions(this.ids, choice)];
    const created = await this.secagg('fleet', 'init', ...args, '--json');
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
    const { file, environment } = this.getNodeSetup(id);
    const node = await this.launch(id, file, { ...HELD_SLOT, ...environment, ...settings }, program);
    const client = new RouterNodeClient({ url: node.url, token: this.readNodeToken(id), timeoutMs: WAIT_LIMIT_MS });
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
  waitForNodes(count = this.nodes.size): Promise<void> {
    // Even a fleet that anyone can read shows this count only to an operator.
    return withCoordinator(this.url, { directory: this.directory }, (client) => {
      const isConnected = async () =>
        Number((await client.overview({ timeoutMs: WAIT_LIMIT_MS })).clusters[0].waiting) >= count;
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

  /** Returns undefined if the node has no token, because its configuration was written by hand or by an earlier release. */
  readNodeToken(id: string): string | undefined {
    return findNodeToken(this.locateNode(id));
  }

  /** Sends a request. If the URL belongs to a running node, the request carries that node's token. */
  fetch(url: string, init?: RequestInit): Promise<Response> {
    const id = [...this.nodes].find(([, node]) => url.startsWith(`${node.url}/`))?.[0];
    return id === undefined ? fetch(url, init) : fetchWithToken(this.locateNode(id), url, init);
  }

  /** Returns the variables with which a gateway or an example reaches a running node. */
  getGatewayVariables(id: string): Environment {
    return { ROUTER_NODE_URL: this.node(id).url, ROUTER_NODE_TOKEN: this.readNodeToken(id) ?? '' };
  }

  /** Returns the arguments with which a command reaches a node that has joined, and listens on any free port. */
  selectNode(id: string): string[] {
    return [this.node(id).url, '--token-file', join(this.locateNode(id), 'token.key')];
  }

  status(id: string): Promise<RouterNodeStatus> {
    return this.node(id).client.status();
  }

  /** Waits until these nodes have the latest policy. With quotas, it does not apply to their earlier reports. */
  async waitForPolicy(ids: readonly string[]): Promise<void> {
    const { version } = this.directory.policy();
    for (const id of ids) {
      const hasPolicy = async (): Promise<boolean> => (await this.status(id)).documents?.policy === version;
      await eventually(`the policy of ${id}`, hasPolicy, WAIT_LIMIT_MS);
    }
  }

  /** Accepts the latest published policy at these nodes, as their owners do if its terms are weaker. */
  async acceptPolicy(ids: readonly string[] = [...this.nodes.keys()]): Promise<void> {
    const { version } = this.directory.policy();
    for (const id of ids) {
      const { file, environment = {} } = this.getNodeSetup(id);
      const owner = createLocalOwner(readServiceSetUp(environment, file));
      await this.node(id).client.acceptPolicy(version, { owner });
    }
  }

  /** Reports successful requests for the pair `m:chat`. */
  observe(id: string, count: number): Promise<IngestAnswer> {
    const row = { model: 'm', task: 'chat', success: true, latency_s: 1 };
    return this.node(id).client.postObservations(Array.from({ length: count }, () => row));
  }

  /** Waits for a node's first priors. Until then, the first two releases reject rankings although they listen. */
  waitForPriors(id: string): Promise<void> {
    return eventually(`the first priors of ${id}`, async () => {
      const response = await this.fetch(`${this.node(id).url}/v1/priors`);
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
        if (dueAt) await this.skipTo(Date.parse(dueAt) + 1);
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

  /** Returns the served result, which the CLI recomputes from a round's transcript. */
  async readResult(round: number): Promise<PublishedSignal> {
    const result = await this.operate(`round result ${this.url} --cluster ${this.cluster} --round ${round}`);
    return result as unknown as PublishedSignal;
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.splice(0).map((client) => client.close()));
    await this.services.close();
    this.installedClock?.uninstall();
    this.installedClock = undefined;
    process.chdir(home);
    removeDirectory(this.root);
  }

  /**
   * Advances the clock, and waits until every connected node has polled again. A skip makes all nodes appear inactive,
   * and a period that the coordinator chooses without a node's mark can start too early for that node.
   */
  async skipTo(timeMs: number): Promise<void> {
    await withCoordinator(this.url, { directory: this.directory }, async (client) => {
      // Count the nodes beforehand. Afterwards, a node that is between two polls is neither active nor waiting.
      const { contacts = [] } = await client.overview({ timeoutMs: WAIT_LIMIT_MS });
      const connected = contacts.filter(
        ({ party, version, in_contact: isInContact }) => isInContact && version && this.nodes.has(party),
      );
      this.clock.advanceTo(timeMs);
      const haveAllPolled = async (): Promise<boolean> => {
        const { clusters } = await client.overview({ timeoutMs: WAIT_LIMIT_MS });
        return (await this.countActiveNodes()) >= Math.max(connected.length, Number(clusters[0].waiting));
      };
      return eventually('every node to poll again', haveAllPolled, WAIT_LIMIT_MS);
    });
  }

  /** Reads the coordinator's metrics with the keys in the fleet directory. */
  scrapeCoordinator(): Promise<string> {
    const { keys } = findReaderKeys({ directory: this.directory });
    return scrapeMetrics(this.url, keys && { [READ_HEADER]: signRead(keys, '/metrics', Date.now()) });
  }

  private async countActiveNodes(): Promise<number> {
    const [, count] = /^federation_nodes_active (\d+)$/m.exec(await this.scrapeCoordinator()) ?? [];
    if (count === undefined) throw new Error('cannot count the active nodes: /metrics lacks federation_nodes_active');
    return Number(count);
  }

  private createClient(): CoordinatorClient {
    const { url, token, directory } = this;
    if (token !== '') return new CoordinatorClient({ url, token });
    const { keys } = findReaderKeys({ directory });
    if (!keys || directory.policy().readers !== 'members') return new CoordinatorClient({ url });
    return new CoordinatorClient({ url, signRead: (target, atMs) => signRead(keys, target, atMs) });
  }

  private async launch(name: string, file: string | undefined, settings: Environment, program: Program | undefined) {
    const app = name === 'coordinator' ? name : 'router-node';
    // This also installs the clock, which an embedded service needs before it starts.
    const { environment: clock } = this.clock;
    if (!program) return this.services.embed(app, file, settings);
    const NODE_OPTIONS = `${clock.NODE_OPTIONS} ${settings.NODE_OPTIONS ?? ''}`;
    const environment = { ...clock, ...settings, NODE_OPTIONS, ...(file && { SECAGG_CONFIG: file }) };
    const onLine = (line: string): void => this.onLine?.(name, line);
    const { root: cwd, wrap } = this;
    return this.services.spawn({ name, script: await program(app), cwd, environment, onLine, wrap });
  }
}
