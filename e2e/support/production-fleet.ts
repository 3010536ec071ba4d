/**
 * The layout of docs/guide/run-a-fleet.md: a maintainer, a coordinator behind nginx, and nodes. Each is a process in a
 * directory that stands for its machine, and has only the files that the guide copies there.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { CoordinatorClient, type Overview } from '@secagg/client';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { epochMessage } from '@secagg/schema';
import { freePort } from '@secagg/test-support/ports';
import { HELD_ROUND_MS, HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { getCertificatePath, startNginx } from '@secagg/testbed/nginx';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { Agent, request } from 'undici';

const CLI = join(__dirname, '../../dist/tools/cli/main.js');
const WAIT_LIMIT_MS = 180_000;
const POLL_MS = 400;
/** The timeouts only guard against hangs. */
const COORDINATOR_TIMEOUTS = { epochSetupTimeoutMs: 120_000, timings: { proposalTimeoutMs: 240_000 } };
/** Short polls let the coordinator see every node soon after the clock has advanced. */
const NODE_TIMINGS = { ...HELD_SLOT, SECAGG_POLL_WAIT_MS: '4000', SECAGG_RETRY_MAX_MS: '2000' };

export class ProductionFleet {
  private readonly root = mkdtempSync(join(tmpdir(), 'secagg-production-'));
  readonly clock = new ShiftedClock(this.root);
  private readonly environment = { ...this.clock.environment, NODE_EXTRA_CA_CERTS: getCertificatePath(this.root) };
  private readonly processes = new Map<string, ServiceProcess>();
  private readonly cleanups: (() => Promise<void>)[] = [];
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
      () => this.observer.close(),
      () => this.stranger.close(),
    );
    this.spawn('maintainer', 'fleet maintain');
  }

  getProcess(machine: string): ServiceProcess {
    const found = this.processes.get(machine);
    if (!found) throw new Error(`nothing runs on ${machine}`);
    return found;
  }

  run(line: string, machine = 'maintainer'): Promise<{ status: unknown; out: string; err: string }> {
    const options = { cwd: join(this.root, machine), env: this.environment };
    return new Promise((resolve) => {
      execFile(process.execPath, [CLI, ...line.split(' ')], options, (error, out, err) =>
        resolve({ status: error ? error.code : 0, out, err }),
      );
    });
  }

  /** Returns the output of a command that must succeed. */
  async succeed(line: string, machine?: string): Promise<string> {
    const { status, out, err } = await this.run(line, machine);
    if (status !== 0) throw new Error(`secagg ${line} exited with status ${String(status)}:\n${out}${err}`);
    return out;
  }

  /** Gives each owner their own invitation, and starts their node. */
  async join(names: readonly string[]): Promise<void> {
    for (const name of names) {
      const file = `${name}.txt`;
      cpSync(join(this.root, 'maintainer/fleet/invitations', file), join(this.root, name, file));
      this.spawn(name, `join ${this.url} @${file} --start --port ${await freePort()}`, NODE_TIMINGS);
    }
    await Promise.all(names.map((name) => this.getProcess(name).url));
  }

  /** Kills a node, and erases its disk. */
  async destroy(name: string): Promise<void> {
    await this.getProcess(name).kill();
    this.processes.delete(name);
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
    const logs = [...this.processes].map(([machine, service]) => `${machine}:\n${service.lastWords(6)}`);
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
    await round.finish(await Promise.all(participants.map((name) => this.getProcess(name).url)));
  }

  async stop(): Promise<void> {
    await Promise.all([...this.processes.values()].map((service) => service.kill()));
    for (const cleanup of this.cleanups) await cleanup();
    rmSync(this.root, { recursive: true, force: true });
  }

  private startCoordinator(): Promise<string> {
    cpSync(join(this.root, 'maintainer/fleet/parties/coordinator'), join(this.root, 'server'), { recursive: true });
    const file = join(this.root, 'server/coordinator.json');
    const config = JSON.parse(readFileSync(file, 'utf8')) as { clusters: object[] };
    const clusters = config.clusters.map((plan) => ({ ...plan, durationMs: HELD_ROUND_MS }));
    writeFileSync(
      file,
      JSON.stringify({ ...config, ...COORDINATOR_TIMEOUTS, clusters, port: 0, loginsFile: 'logins' }),
    );
    return this.spawn('server', 'coordinator', { SECAGG_CONFIG: file, SECAGG_LIMITS_TRUSTED_PROXIES: '1' }).url;
  }

  private spawn(machine: string, line: string, environment: Record<string, string> = {}): ServiceProcess {
    const service = new ServiceProcess({
      name: machine,
      script: CLI,
      cwd: join(this.root, machine),
      environment: { ...this.environment, SECAGG_LOG_LEVEL: 'info', ...environment },
      wrap: (command) => [...command, ...line.split(' ')],
    });
    this.processes.set(machine, service);
    return service;
  }
}
