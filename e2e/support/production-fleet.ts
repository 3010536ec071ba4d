/**
 * The layout of docs/guide/run-a-fleet.md: a maintainer, a coordinator behind nginx, and nodes. Each has a directory
 * that stands for its machine, with only the files that the guide copies there. The maintainer is a process. The
 * services and the short commands run inside the test, which is much cheaper.
 */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import tls from 'node:tls';
import { CoordinatorClient, type Overview } from '@secagg/client';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { epochMessage } from '@secagg/schema';
import { freePort } from '@secagg/test-support/ports';
import { HELD_ROUND_MS, HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { getCertificatePath, startNginx } from '@secagg/testbed/nginx';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { Agent, request } from 'undici';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Running, Services } from './services';

const CLI = join(__dirname, '../../dist/tools/cli/main.js');
const WAIT_LIMIT_MS = 180_000;
const POLL_MS = 400;
/** The timeouts only guard against hangs. */
const COORDINATOR_TIMEOUTS = { epochSetupTimeoutMs: 120_000, timings: { proposalTimeoutMs: 240_000 } };
/** Short polls let the coordinator see every node soon after the clock has advanced. */
const NODE_TIMINGS = { ...HELD_SLOT, SECAGG_POLL_WAIT_MS: '4000', SECAGG_RETRY_MAX_MS: '2000' };

/** Has the effect of NODE_EXTRA_CA_CERTS, which Node.js reads only at start-up. Returns a function that undoes it. */
function trustInThisProcess(ca: string): () => void {
  const { createSecureContext } = tls;
  const spy = jest.spyOn(tls, 'createSecureContext');
  spy.mockImplementation((options) => createSecureContext({ ...options, ca: options?.ca ?? ca }));
  return () => spy.mockRestore();
}

export class ProductionFleet {
  private readonly root = mkdtempSync(join(tmpdir(), 'secagg-production-'));
  readonly clock = ShiftedClock.install();
  maintainer!: ServiceProcess;
  private readonly services = new Services();
  private readonly running = new Map<string, Running>();
  private readonly cleanups: (() => unknown)[] = [];
  private url = '';
  /** Follows the fleet's progress with a read-only login, which is cheaper than running `status` repeatedly. */
  private observer!: CoordinatorClient;
  private stranger!: Agent;

  async start(initOptions: string): Promise<void> {
    const port = await freePort();
    this.url = `https://127.0.0.1:${port}`;
    for (const machine of ['maintainer', 'server']) mkdirSync(join(this.root, machine));
    await this.succeed(`fleet init acme --coordinator ${this.url} ${initOptions}`);
    const { token } = JSON.parse(await this.succeed('login add observer --file logins', 'server')) as { token: string };
    const { host } = new URL(await this.startCoordinator());
    this.cleanups.push(await startNginx(this.root, port, host));
    const ca = readFileSync(getCertificatePath(this.root), 'utf8');
    this.observer = new CoordinatorClient({ url: this.url, token, ca });
    this.stranger = new Agent({ connect: { ca } });
    this.cleanups.push(
      trustInThisProcess(ca),
      () => this.observer.close(),
      () => this.stranger.close(),
    );
    this.maintainer = new ServiceProcess({
      name: 'maintainer',
      script: CLI,
      cwd: join(this.root, 'maintainer'),
      environment: { ...this.clock.environment, NODE_EXTRA_CA_CERTS: getCertificatePath(this.root) },
      wrap: (command) => [...command, 'fleet', 'maintain'],
    });
  }

  getService(machine: string): Running {
    const found = this.running.get(machine);
    if (!found) throw new Error(`nothing runs on ${machine}`);
    return found;
  }

  async run(line: string, machine = 'maintainer'): ReturnType<typeof secagg> {
    const home = process.cwd();
    process.chdir(join(this.root, machine));
    return secagg(...line.split(' ')).finally(() => process.chdir(home));
  }

  /** Returns the output of a command that must succeed. */
  async succeed(line: string, machine?: string): Promise<string> {
    const { status, out, err } = await this.run(line, machine);
    if (status !== 0) throw new Error(`secagg ${line} exited with status ${status}:\n${out}${err}`);
    return out;
  }

  /** Gives each owner their own invitation, and starts their node. */
  async join(names: readonly string[]): Promise<void> {
    for (const name of names) {
      const file = `${name}.txt`;
      cpSync(join(this.root, 'maintainer/fleet/invitations', file), join(this.root, name, file));
      const joined = await this.succeed(`join ${this.url} @${file} --port ${await freePort()}`, name);
      const config = resolve(this.root, name, (JSON.parse(joined) as { config: string }).config);
      this.running.set(name, await this.services.embed('router-node', config, NODE_TIMINGS));
    }
  }

  /** Stops a node, and erases its disk. */
  async destroy(name: string): Promise<void> {
    await this.getService(name).stop();
    this.running.delete(name);
    rmSync(join(this.root, name), { recursive: true });
  }

  /** Returns the HTTP status of a request without credentials. */
  async readAsStranger(path: string): Promise<number> {
    const { statusCode, body } = await request(this.url + path, { dispatcher: this.stranger });
    await body.dump();
    return statusCode;
  }

  async waitFor(what: string, condition: (overview: Overview) => boolean | Promise<boolean>): Promise<Overview> {
    for (const endMs = performance.now() + WAIT_LIMIT_MS; performance.now() < endMs; await pause(POLL_MS)) {
      const overview = await this.observer.overview();
      if (await condition(overview)) return overview;
    }
    const logs = [...this.running].map(([machine, service]) => `${machine}:\n${service.log().slice(-1500)}`);
    logs.push(`maintainer:\n${this.maintainer.lastWords(6)}`);
    throw new Error([`timed out waiting for ${what}`, (await this.run('status')).out, ...logs].join('\n\n'));
  }

  /** Waits until at least this many routers are polling, and a full committee serves under the published policy. */
  settle(routers: number): Promise<Overview> {
    return this.waitFor(`${routers} routers and a committee`, async ({ clusters, committee, documents, epoch }) => {
      const answering = epoch?.members.filter(({ answers }) => answers).length;
      if (Number(clusters[0].waiting) < routers || clusters[0].next === null || answering !== committee.seats)
        return false;
      const certificate = await this.observer.currentEpoch();
      return certificate !== undefined && epochMessage.decode(certificate.body).policy_version === documents.policy;
    });
  }

  /** Skips to the time that the coordinator has scheduled, and finishes that round with these nodes. */
  async runRound(routers: number, participants: readonly string[]): Promise<void> {
    const [before] = (await this.settle(routers)).clusters;
    const last = before.latest?.round ?? 0;
    this.clock.advanceTo(Date.parse(String(before.next)));
    await this.waitFor(`round ${last + 1}`, ({ clusters: [{ latest, next, waiting }] }) => {
      if (Number(latest?.round) > last) return true;
      // The coordinator waits for dead routers that took part in the previous round.
      const lacksRouters = routers < (before.latest?.contributions ?? 0);
      if (lacksRouters && waiting === routers && Date.parse(String(next)) > this.clock.nowMs)
        this.clock.advance(30_000);
      return false;
    });
    const round = await HeldRound.waitForAnnouncement(this.clock, this.observer, before.cluster, last);
    await round.finish(participants.map((name) => this.getService(name).url));
  }

  async stop(): Promise<void> {
    await this.maintainer?.kill();
    await this.services.close();
    for (const cleanup of this.cleanups) await cleanup();
    this.clock.uninstall();
    rmSync(this.root, { recursive: true, force: true });
  }

  private async startCoordinator(): Promise<string> {
    cpSync(join(this.root, 'maintainer/fleet/parties/coordinator'), join(this.root, 'server'), { recursive: true });
    const file = join(this.root, 'server/coordinator.json');
    const config = JSON.parse(readFileSync(file, 'utf8')) as { clusters: object[] };
    const clusters = config.clusters.map((plan) => ({ ...plan, durationMs: HELD_ROUND_MS }));
    writeFileSync(
      file,
      JSON.stringify({ ...config, ...COORDINATOR_TIMEOUTS, clusters, port: 0, loginsFile: 'logins' }),
    );
    const coordinator = await this.services.embed('coordinator', file, { SECAGG_LIMITS_TRUSTED_PROXIES: '1' });
    this.running.set('server', coordinator);
    return coordinator.url;
  }
}
