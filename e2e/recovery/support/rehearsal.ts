/**
 * A recommended fleet on which a spec follows a recovery procedure. The coordinator is a process, and has its own
 * directory, so that it never sees the maintainer's files. The commands are translated for services in a terminal, as
 * the manual's table describes. tools/testing/deploy/test/systemd.scheduled.spec.ts runs them under systemd.
 *
 * @example
 * ```ts
 * const rehearsal = new Rehearsal();
 * afterAll(() => rehearsal.close());
 *
 * await rehearsal.start({ databaseUrl }); // Omit the URL for the embedded database.
 * await rehearsal.killCoordinator();
 * await rehearsal.follow('The process', { example: 0 });
 * await rehearsal.expectRecovered();
 * ```
 */
import { execFile, execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { promisify } from 'node:util';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../../apps/cli/test/support/secagg';
import { Fleet } from '../../support/fleet';
import { type Machine, readExamples } from './runbook';
import { SignedNumbers } from './signed-numbers';

/** The node in the runbook's examples. It is a committee member. */
export const NODE = 'router-0';

interface StartOptions {
  readonly databaseUrl?: string;
  /** Omits the periods. A fleet on PostgreSQL never has them, because the test cannot advance the database's clock. */
  readonly hasPeriods?: false;
  /** Replaces the options of `fleet init` that choose the policy. */
  readonly policy?: string;
  /** Runs after the coordinator has started, and before the remaining nodes join. */
  readonly beforeJoining?: () => Promise<void>;
}

interface FollowOptions {
  /** Selects one of the section's examples, counted from 0. By default, all of them run. */
  readonly example?: number;
  /** Replaces placeholders such as `RHO`. `KEY` is the public key that the latest command has printed. */
  readonly values?: Readonly<Record<string, string>>;
  /** Runs after each command, to do what the page describes in prose. */
  readonly afterCommand?: (line: string) => unknown;
}

export class Rehearsal {
  readonly fleet = new Fleet();
  readonly signed = new SignedNumbers();
  /** The server's `DATABASE_URL`. The coordinator uses the embedded database if this is undefined. */
  databaseUrl: string | undefined;
  private printedKey = '';

  /** Starts the fleet, without running a round. */
  async start({ databaseUrl, hasPeriods, policy, beforeJoining }: StartOptions = {}): Promise<void> {
    const { fleet } = this;
    this.databaseUrl = databaseUrl;
    await fleet.initialise({
      policy,
      options: '--models m --tasks chat',
      hasPeriods: databaseUrl ? false : hasPeriods,
    });
    cpSync(fleet.directory.at('parties', 'coordinator'), this.onServer(), { recursive: true });
    fleet.coordinatorFile = this.onServer('coordinator.json');
    await this.startCoordinator();
    await beforeJoining?.();
    await fleet.enrol();
    await fleet.startNodes();
  }

  /** Returns a path in the coordinator's directory. */
  onServer(...names: string[]): string {
    return this.fleet.at('server', ...names);
  }

  /** Records the numbers in the current database. Call this before you lose commits while the coordinator runs. */
  async collectSignedNumbers(): Promise<void> {
    if (this.databaseUrl) await this.signed.collectFromPostgres(this.databaseUrl);
    else this.signed.collectFromFile(this.onServer('data', 'coordinator.db'));
  }

  /** Records the signed numbers, kills the coordinator, and waits until every node has noticed. */
  async killCoordinator(): Promise<void> {
    const { fleet } = this;
    await this.collectSignedNumbers();
    await fleet.coordinator?.stop();
    for (const id of fleet.nodes.keys())
      await eventually(`${id} to lose its connection`, async () => !(await fleet.status(id)).coordinator.reachable);
  }

  /** Runs the commands under a heading of the runbook, and returns their outputs. */
  async follow(heading: string, { example, values = {}, afterCommand }: FollowOptions = {}): Promise<string[]> {
    const examples = readExamples(heading);
    const outputs: string[] = [];
    for (const { machine, line } of example === undefined ? examples.flat() : examples[example]) {
      const known = { KEY: this.printedKey, 'https://secagg.example': this.fleet.url, ...values };
      const words = line.split(' ').map((word) => known[word as keyof typeof known] ?? word);
      outputs.push(await this.run(machine, words.join(' ')));
      await afterCommand?.(line);
    }
    return outputs;
  }

  /** Runs a command line on a machine, and returns its output. A service starts with the settings of a held round. */
  async run(machine: Machine, printed: string): Promise<string> {
    const directory = machine === 'server' ? this.onServer() : this.fleet.root;
    const [, action, unit] = /^systemctl (.+) secagg-(coordinator|join|maintainer)$/.exec(printed) ?? [];
    if (action) return this.controlService(action.replace('disable --now', 'stop'), unit);
    const [, role, args] = /^secagg service install (\w+) ?(.*)$/.exec(printed) ?? [];
    if (role) return this.install(role, args);
    if (/^SECAGG_REPAIR_JOURNAL=true .* secagg coordinator$/.test(printed))
      return this.startCoordinator({ SECAGG_REPAIR_JOURNAL: 'true' });
    // The specs copy the files themselves, and one user owns them all.
    if (/^(chown|install|tar) /.test(printed)) return '';
    const line = printed
      .replaceAll('/var/lib/secagg-coordinator', 'data')
      .replaceAll('/var/lib/secagg-join', NODE)
      .replaceAll('/var/lib/secagg-maintainer/', '')
      .replaceAll('/root/', '')
      .replaceAll('/etc/secagg/', '');
    if (!line.startsWith('secagg ')) return execFileSync('sh', ['-c', line], { cwd: directory, encoding: 'utf8' });
    const output = await this.runCli(directory, line.split(' ').slice(1));
    this.printedKey = /"public_key": ?"(\w+)"/.exec(output)?.[1] ?? this.printedKey;
    return output;
  }

  /** Runs a round in which every node takes part, and returns its number. */
  async runRound(): Promise<number> {
    const { fleet } = this;
    await fleet.waitForNodes();
    // Nodes reject a round of an earlier epoch than they have seen, so a recovered coordinator must first catch up.
    const known = this.signed.findHighestEpoch();
    await eventually(`epoch ${known}`, async () => {
      const certificate = await fleet.client.currentEpoch();
      return certificate !== undefined && epochMessage.decode(certificate.body).epoch >= known;
    });
    for (const id of fleet.ids) await fleet.observe(id, 3);
    const round = await fleet.runRound();
    await this.collectSignedNumbers();
    return round;
  }

  /** Runs a round, follows "Check the recovery", and audits the numbers. Returns the round's number. */
  async expectRecovered(): Promise<number> {
    const { fleet, signed } = this;
    const round = await this.runRound();
    expect((await fleet.readResult(round)).participants).toEqual(fleet.ids);
    const [status, audit, evidence] = await this.follow('Check the recovery');
    expect(status).toMatch(/^fleet acme: well/);
    expect(audit).toContain(`VERIFIED round ${round} `);
    expect(evidence).toBe('');
    expect(signed.hasAnnouncement(fleet.cluster, round)).toBe(true);
    expect(signed.listReused()).toEqual([]);
    return round;
  }

  close(): Promise<void> {
    return this.fleet.close();
  }

  private async install(role: string, args: string): Promise<string> {
    if (args.endsWith('--no-start'))
      return role === 'maintainer' ? this.run('maintainer', `mv ${args.split(' ')[0]} fleet`) : '';
    const unit = role === 'node' ? 'join' : role;
    await this.controlService('stop', unit);
    // A node that has joined needs no invitation file.
    const source = args.startsWith('--') ? `${this.fleet.url} @absent.txt ` : '';
    if (role === 'node' && args !== '') await this.run('node', `secagg join ${source}${args} --dir ${NODE}`);
    return this.controlService('start', unit);
  }

  private async controlService(action: string, unit: string): Promise<string> {
    const { fleet } = this;
    // One pass stands in for the maintainer's service.
    if (unit === 'maintainer') return action === 'stop' ? '' : this.run('maintainer', 'secagg fleet maintain --once');
    if (action === 'stop' || action === 'restart') {
      if (unit === 'coordinator') await fleet.coordinator?.stop();
      else if (fleet.nodes.has(NODE)) await fleet.stopNode(NODE);
    }
    if (action === 'stop') return '';
    return unit === 'coordinator' ? this.startCoordinator() : this.startNode();
  }

  private async startCoordinator(settings: Record<string, string> = {}): Promise<string> {
    const { databaseUrl } = this;
    const environment = { ...settings, ...(databaseUrl && { DATABASE_URL: databaseUrl }) };
    return (await this.fleet.startCoordinator(environment, findShippedProgram)).log();
  }

  private async startNode(): Promise<string> {
    return (await this.fleet.startNode(NODE)).log();
  }

  private async runCli(directory: string, args: readonly string[]): Promise<string> {
    if (args.includes('--postgres')) {
      // Only the built command can load the coordinator's migrations.
      const env = { PATH: process.env.PATH, DATABASE_URL: this.databaseUrl, ...this.fleet.clock.environment };
      const script = findShippedProgram('cli');
      return (await promisify(execFile)(process.execPath, [script, ...args], { cwd: directory, env })).stdout;
    }
    process.chdir(directory);
    const { status, out, err } = await secagg(...args);
    if (status !== 0) throw new Error(`secagg ${args.join(' ')} exited with status ${status}: ${out}${err}`);
    return out;
  }
}
