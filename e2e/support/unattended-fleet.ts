/** A fleet that the installed package starts with `fleet up` and `join --start`, on a clock that the test can shift. */
import { execFile, execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Overview, type RouterNodeStatus } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { HELD_ROUND_MS, HELD_SLOT, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { json } from '../../apps/cli/test/support/secagg';

const INSTALL = join(__dirname, '../../tools/build/packages/src/install.mjs');
/** Short steps cannot overshoot the deadline by enough to expire the timeouts of the next phase. */
const SKIP_MS = 15_000;

export class UnattendedFleet {
  readonly nodes = new Map<string, ServiceProcess>();
  coordinator!: ServiceProcess;
  private token = '';
  private readonly clock = ShiftedClock.install();
  private readonly script: string;

  constructor(private readonly project: string) {
    execFileSync(process.execPath, [INSTALL, project, 'secagg']);
    this.script = join(project, 'node_modules/secagg/dist/tools/cli/main.js');
  }

  get nowMs(): number {
    return this.clock.nowMs;
  }

  advance(ms: number): void {
    // A node cannot settle a round that the clock skips until its slot has passed.
    this.clock.releaseSlots();
    this.clock.advance(ms);
  }

  async start(names: readonly string[], upOptions: string, joinOptions: string): Promise<void> {
    const url = `http://127.0.0.1:${await freePort()}`;
    const login = await this.run('login add reader --file logins --json');
    this.token = (JSON.parse(login.output) as { token: string }).token;
    this.coordinator = this.spawn(
      `fleet up acme --owners several --nodes ${names.join()} --coordinator ${url} ${upOptions}`,
      { SECAGG_LOGINS_FILE: join(this.project, 'logins') },
    );
    await this.coordinator.url;
    await this.lengthenRounds();
    for (const name of names) {
      const line = `join ${url} @fleet/invitations/${name}.txt --start --port ${await freePort()} ${joinOptions}`;
      this.nodes.set(name, this.spawn(line, { SECAGG_LOG_LEVEL: 'info', ...HELD_SLOT }));
    }
    await Promise.all([...this.nodes.values()].map((node) => node.url));
  }

  run(line: string): Promise<{ status: unknown; output: string }> {
    const options = { cwd: this.project, env: this.clock.environment };
    return new Promise((resolve) => {
      execFile(process.execPath, [this.script, ...line.split(' ')], options, (error, stdout, stderr) =>
        resolve({ status: error ? error.code : 0, output: stdout + stderr }),
      );
    });
  }

  /**
   * Makes the pass that the running maintainer would make within five seconds. The command runs in this process, because
   * starting the CLI takes much longer than the pass.
   */
  async maintain(): Promise<void> {
    await json('fleet', 'maintain', '--once', '--json', '--dir', join(this.project, 'fleet'));
  }

  async overview(): Promise<Overview> {
    const headers = { authorization: `Bearer ${this.token}` };
    return (await fetch(`${await this.coordinator.url}/v1/overview`, { headers })).json() as Promise<Overview>;
  }

  /**
   * Lets the nodes contribute to a held round, and skips the rest of its duration. Does nothing until every node has
   * joined or rejected the round. A node may reject a round that was announced while the clock was skipping days.
   */
  async closeRound(round: number): Promise<void> {
    const senders: string[] = [];
    for (const node of this.nodes.values()) {
      const status = (await (await fetch(`${await node.url}/v1/status`)).json()) as RouterNodeStatus;
      if (status.participations.some((participation) => participation.round === round)) senders.push(await node.url);
      else if (status.last_refusal?.round !== round) return;
    }
    await sendContributions(this.clock, senders, round);
    this.clock.advance(SKIP_MS);
  }

  async stop(): Promise<void> {
    await Promise.all([this.coordinator, ...this.nodes.values()].map((service) => service?.kill()));
    this.clock.uninstall();
  }

  private async lengthenRounds(): Promise<void> {
    const file = join(this.project, 'fleet/parties/coordinator/coordinator.json');
    const { clusters } = JSON.parse(readFileSync(file, 'utf8')) as { clusters: object[] };
    const held = { clusters: [{ ...clusters[0], durationMs: HELD_ROUND_MS }] };
    writeFileSync(join(this.project, 'held.json'), JSON.stringify(held));
    const { status, output } = await this.run('cluster apply held.json');
    if (status !== 0) throw new Error(output);
  }

  private spawn(line: string, environment: Record<string, string> = {}): ServiceProcess {
    return new ServiceProcess({
      name: line,
      script: this.script,
      cwd: this.project,
      environment: { ...this.clock.environment, ...environment },
      wrap: (command) => [...command, ...line.split(' ')],
    });
  }
}
