/**
 * A fleet that the installed package starts with `fleet up`, on a clock that the test can shift. The nodes and the short
 * commands run inside the test, which is much cheaper.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Overview, type RouterNodeStatus } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { HELD_ROUND_MS, HELD_SLOT, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Running, Services } from './services';

const INSTALL = join(__dirname, '../../tools/build/packages/src/install.mjs');
/** Short steps cannot overshoot the deadline by enough to expire the timeouts of the next phase. */
const SKIP_MS = 15_000;

export class UnattendedFleet {
  readonly nodes = new Map<string, Running>();
  coordinator!: ServiceProcess;
  private token = '';
  private readonly clock = ShiftedClock.install();
  private readonly services = new Services();

  constructor(private readonly project: string) {
    execFileSync(process.execPath, [INSTALL, project, 'secagg']);
  }

  get nowMs(): number {
    return this.clock.nowMs;
  }

  advance(ms: number): void {
    // A node cannot settle a round that the clock skips until its slot has passed.
    this.clock.releasePendingSlots();
    this.clock.advance(ms);
  }

  async start(names: readonly string[], upOptions: string, joinOptions: string): Promise<void> {
    const url = `http://127.0.0.1:${await freePort()}`;
    this.token = String((await this.runForJson('login add reader --file logins')).token);
    const up = `fleet up acme --owners several --nodes ${names.join()} --coordinator ${url} ${upOptions}`;
    this.coordinator = new ServiceProcess({
      name: 'fleet up',
      script: join(this.project, 'node_modules/secagg/dist/tools/cli/main.js'),
      cwd: this.project,
      environment: { ...this.clock.environment, SECAGG_LOGINS_FILE: join(this.project, 'logins') },
      wrap: (command) => [...command, ...up.split(' ')],
    });
    await this.coordinator.url;
    await this.lengthenRounds();
    for (const name of names) {
      const line = `join ${url} @fleet/invitations/${name}.txt --port ${await freePort()} ${joinOptions}`;
      const config = resolve(this.project, String((await this.runForJson(line)).config));
      this.nodes.set(name, await this.services.embed('router-node', config, HELD_SLOT));
    }
  }

  async run(line: string): Promise<{ status: number; output: string }> {
    const home = process.cwd();
    process.chdir(this.project);
    const { status, out, err } = await secagg(...line.split(' ')).finally(() => process.chdir(home));
    return { status, output: out + err };
  }

  /** Makes the pass that the running maintainer would make within five seconds. */
  async maintain(): Promise<void> {
    await this.runForJson('fleet maintain --once');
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
      const status = (await (await fetch(`${node.url}/v1/status`)).json()) as RouterNodeStatus;
      if (status.participations.some((participation) => participation.round === round)) senders.push(node.url);
      else if (status.last_refusal?.round !== round) return;
    }
    await sendContributions(this.clock, senders, round);
    this.clock.advance(SKIP_MS);
  }

  async stop(): Promise<void> {
    await this.services.close();
    await this.coordinator?.kill();
    this.clock.uninstall();
  }

  private async lengthenRounds(): Promise<void> {
    const file = join(this.project, 'fleet/parties/coordinator/coordinator.json');
    const { clusters } = JSON.parse(readFileSync(file, 'utf8')) as { clusters: object[] };
    const held = { clusters: [{ ...clusters[0], durationMs: HELD_ROUND_MS }] };
    writeFileSync(join(this.project, 'held.json'), JSON.stringify(held));
    await this.runForJson('cluster apply held.json');
  }

  private async runForJson(line: string): Promise<Record<string, unknown>> {
    const { status, output } = await this.run(`${line} --json`);
    if (status !== 0) throw new Error(`secagg ${line}: ${output}`);
    return JSON.parse(output) as Record<string, unknown>;
  }
}
