/**
 * A coordinator, a maintainer and four nodes as processes, with the recommended terms. The test skips the time in which
 * they would be idle. The clock stops before an epoch expires and when a round is due, and continues only when the
 * services have caught up, so no service has a reason to warn.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { type RouterNodeClient } from '@secagg/client';
import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { pollUntil } from '@secagg/test-support/wait';
import { PASS_EVENT, SKIP_TIME_OPTIONS } from '@secagg/testbed/skipped-time';
import { Fleet } from '../../support/fleet';
import { type Database } from './databases';
import { ServiceLog, type Step } from './service-log';
import { measureSqlite, type StorageUsage } from './storage-usage';

export const NODES = ['berlin', 'lagos', 'lima', 'osaka'];
export const MODEL = 'm';

/** Only guards against hangs. */
const WAIT_LIMIT_MS = 180_000;
/** The coordinator's timeouts pass in real time, so they must not end before the test's own limit. */
const COORDINATOR_TIMEOUTS = {
  epochSetupTimeoutMs: HOUR_MS,
  timings: {
    reportGraceMs: HOUR_MS,
    answerGraceMs: HOUR_MS,
    proposalTimeoutMs: HOUR_MS,
    undecidedTimeoutMs: HOUR_MS,
  },
};
/** The coordinator replaces an epoch in this last share of its lifetime. */
const EPOCH_RENEWAL_SHARE = 0.1;
/** The maintainer's last pass precedes a round by this long, so that each node polls for its statement in between. */
const ROUND_LEAD_MS = 20 * MINUTE_MS;
/** A skip of this length ends every long poll. */
const POLL_SKIP_MS = 30_000;
const OVERVIEW_POLL_MS = 200;
const SKIP_TIME = { NODE_OPTIONS: SKIP_TIME_OPTIONS };

export class LongRunningFleet {
  readonly fleet = new Fleet(NODES);
  readonly log = new ServiceLog(() => this.day);
  private readonly launcher = this.fleet.services.launcher;
  private readonly startMs = this.fleet.clock.nowMs;
  private shiftMs = 0;
  private skippedToMs = 0;
  private maintainedAtMs = this.startMs;
  private epochLifetimeMs = DAY_MS;
  private latestRound = 0;

  constructor(private readonly database: Database) {
    this.fleet.program = findShippedProgram;
    this.fleet.onLine = (party, line) => this.log.record(party, line);
  }

  get day(): number {
    return (this.fleet.clock.nowMs - this.startMs) / DAY_MS;
  }

  /** @param settings further settings of the coordinator */
  async start(settings: object): Promise<void> {
    const { fleet, database } = this;
    const policy = `--owners several --nodes ${NODES.join()}`;
    await fleet.initialise({ policy, options: `--models ${MODEL} --every-s 21600`, isScheduled: true });
    const storeKeyFile = fleet.at('store.key');
    writeFileSync(storeKeyFile, randomBytes(32), { mode: 0o600 });
    const identityKeyFile = fleet.directory.at('parties', 'coordinator', 'identity.key');
    await fleet.operate('identity seal --id coordinator --store-key', storeKeyFile, identityKeyFile);
    // Only a login or an operator sees when each member last polled.
    const loginsFile = fleet.at('logins');
    fleet.token = String((await fleet.operate('login add reader --file', loginsFile)).token);
    fleet.configure({}, { ...COORDINATOR_TIMEOUTS, storeKeyFile, loginsFile, ...settings });
    database.createEmpty(fleet.at('coordinator-data'));
    await this.startCoordinator();
    for (const id of NODES) await fleet.secagg(...(await fleet.invite(id)), '--json');
    fleet.services.launch({
      name: 'maintainer',
      script: findShippedProgram('cli'),
      args: ['fleet', 'maintain', '--json'],
      cwd: fleet.root,
      environment: {
        ...fleet.clock.environment,
        NODE_OPTIONS: `${fleet.clock.environment.NODE_OPTIONS} ${SKIP_TIME_OPTIONS}`,
      },
      onLine: (line) => this.log.record('maintainer', line),
    });
    await this.waitFor('the first pass of the maintainer', () => this.log.maintainerEvents.includes(PASS_EVENT));
    await Promise.all(NODES.map((id) => fleet.startNode(id, SKIP_TIME)));
    await this.waitForSchedule();
  }

  /**
   * Changes the interval of the rounds, as an operator would. The coordinator restarts with epochs that are slightly
   * longer, so that each round needs only one long skip.
   */
  async scheduleEvery(everyMs: number): Promise<void> {
    const { fleet } = this;
    const before = await this.readOverview();
    await fleet.operate(`fleet policy --cluster ${fleet.cluster} --every-s ${everyMs / 1000}`);
    await fleet.operate('fleet publish');
    await this.waitUntilCaughtUp(before.epoch?.epoch);
    await this.restartCoordinator(() => {
      this.epochLifetimeMs = everyMs + 12 * HOUR_MS;
      fleet.configure({ trigger: { kind: 'interval', everyMs } }, { epochLifetimeMs: this.epochLifetimeMs });
    });
  }

  /** Skips to the next scheduled round, and returns its number once every node has verified its result. */
  async runNextRound(): Promise<number> {
    const { clock } = this.fleet;
    let overview = await this.waitUntilCaughtUp();
    const dueMs = Date.parse(overview.clusters[0].next ?? '');
    for (;;) {
      const renewalMs = Date.parse(overview.epoch?.not_after ?? '') - (EPOCH_RENEWAL_SHARE * this.epochLifetimeMs) / 2;
      const stopMs = Math.min(renewalMs, dueMs - ROUND_LEAD_MS);
      const needsStop = stopMs === renewalMs || dueMs - this.maintainedAtMs > DAY_MS;
      if (!needsStop) break;
      this.skipTo(stopMs);
      overview = await this.waitUntilCaughtUp();
      if (await this.runMaintainerPass()) overview = await this.waitUntilCaughtUp(overview.epoch?.epoch);
    }
    this.skipTo(dueMs);

    await this.waitForNodes('prepared', this.latestRound + 1);
    const { config } = await this.fleet.waitForRound(this.latestRound);
    await clock.releaseSlots(NODES.length, WAIT_LIMIT_MS);
    await this.waitForNodes('sent', config.round);
    this.skipTo(config.deadline_ms + POLL_SKIP_MS);
    await this.waitForNodes('verified', config.round);
    // A member polls again only after it has finished its work. The next skip waits for that poll.
    this.skipTo(clock.nowMs + POLL_SKIP_MS);
    this.log.isCoordinatorRestarting = false;
    return (this.latestRound = config.round);
  }

  /**
   * A coordinator may read the database's clock just before a skip. It then considers that skip a jump of the clock,
   * and deletes nothing because of it for ten minutes.
   */
  async skipUntilClockIsTrusted(): Promise<void> {
    await this.waitUntilCaughtUp();
    this.skipTo(this.fleet.clock.nowMs + 11 * MINUTE_MS);
  }

  /** Backs up the running coordinator, kills it, and starts it on a restored copy. */
  async restoreCoordinator(): Promise<void> {
    const { fleet, database } = this;
    const file = fleet.at('coordinator.backup');
    const secagg = (...args: string[]) =>
      promisify(execFile)(process.execPath, [findShippedProgram('cli'), ...args], {
        env: { PATH: process.env.PATH, ...fleet.clock.environment, ...database.environment },
      });
    await secagg('backup', ...database.listBackupArguments(file));
    await this.restartCoordinator(async () => {
      database.createEmpty(fleet.at('restored-data'));
      await secagg('restore', ...database.listRestoreArguments(file));
    });
  }

  readOverview(): Promise<Overview> {
    return this.fleet.client.overview({ timeoutMs: WAIT_LIMIT_MS });
  }

  getNode(id: string): RouterNodeClient {
    return this.fleet.node(id).client;
  }

  async measureCoordinator(): Promise<StorageUsage> {
    return this.database.measure(this.launcher.get('coordinator'));
  }

  /** Measures the coordinator and each node. */
  async measureStorage(): Promise<Record<string, StorageUsage>> {
    const coordinator = await this.measureCoordinator();
    const nodes = NODES.map((id) => [id, measureSqlite(this.launcher.get(id), this.fleet.at(id, 'data'))] as const);
    return { coordinator, ...Object.fromEntries(nodes) };
  }

  /** @throws Error as soon as a service warns or exits, because the condition may then never become true */
  async waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const listFailures = (): string[] => [
      ...this.log.warnings,
      ...[...this.launcher.processes].flatMap(([name, { isRunning }]) => (isRunning ? [] : `${name} has exited`)),
    ];
    const isDone = await pollUntil(async () => listFailures().length > 0 || condition(), WAIT_LIMIT_MS);
    if (isDone && listFailures().length === 0) return;
    const logs = [...this.launcher.processes].map(([name, service]) => `${name}:\n${service.readLogTail(5)}`);
    const cause = isDone ? listFailures().join('\n') : 'timed out';
    throw new Error(`while waiting for ${what} on day ${this.day.toFixed(2)}: ${cause}\n\n${logs.join('\n')}`);
  }

  async close(): Promise<void> {
    await this.fleet.close();
    this.database.close?.();
  }

  private skipTo(timeMs: number): void {
    const ms = Math.max(0, timeMs - this.fleet.clock.nowMs);
    this.shiftMs += ms;
    this.skippedToMs = timeMs;
    // The coordinator adds the database's offset to its own clock, so the opposite order would count the skip twice.
    this.fleet.clock.advance(ms);
    this.database.setClockShift?.(this.shiftMs);
    for (const name of ['coordinator', ...NODES]) this.launcher.get(name).signal('SIGUSR2');
  }

  /**
   * Waits until every member has polled since the last skip, and the epoch needs no replacement.
   * @param invalidEpoch an epoch that must have been replaced
   */
  private async waitUntilCaughtUp(invalidEpoch?: number): Promise<Overview> {
    // A coordinator on PostgreSQL estimates the database's time, and can be slightly behind.
    const sinceMs = this.skippedToMs - POLL_SKIP_MS / 2;
    let overview!: Overview;
    await this.waitFor('a current epoch, and a poll of each member', async () => {
      // An overview is expensive, so repeated requests would slow down what they wait for.
      if (overview) await pause(OVERVIEW_POLL_MS);
      overview = await this.readOverview();
      const { epoch } = overview;
      if (!epoch || epoch.epoch === invalidEpoch) return false;
      const polled = epoch.members.filter(({ last_seen }) => Date.parse(last_seen ?? '') >= sinceMs);
      const leftMs = Date.parse(epoch.not_after) - this.fleet.clock.nowMs;
      return polled.length === NODES.length && leftMs > EPOCH_RENEWAL_SHARE * this.epochLifetimeMs;
    });
    return overview;
  }

  private async waitForSchedule(): Promise<void> {
    await this.waitFor('every node to wait for a scheduled round', async () => {
      const [{ waiting, next }] = (await this.readOverview()).clusters;
      return waiting === NODES.length && next !== null;
    });
    await this.waitUntilCaughtUp();
  }

  /** Returns whether the maintainer has renewed the policy or a member's key, either of which ends the epoch. */
  private async runMaintainerPass(): Promise<boolean> {
    const { maintainerEvents: events } = this.log;
    const start = events.length;
    this.maintainedAtMs = this.fleet.clock.nowMs;
    this.launcher.get('maintainer').signal('SIGUSR2');
    await this.waitFor('a pass of the maintainer', () => events.includes(PASS_EVENT, start));
    return ['policy', ...NODES].some((subject) => events.includes(`renewed ${subject}`, start));
  }

  private async restartCoordinator(whileStopped: () => void | Promise<void>): Promise<void> {
    this.log.isCoordinatorRestarting = true;
    await this.launcher.get('coordinator').kill();
    await whileStopped();
    await this.startCoordinator();
    await this.waitForSchedule();
  }

  private waitForNodes(step: Step, round: number): Promise<void> {
    const isDone = (id: string): boolean => this.log.getProgress(id)[step] >= round;
    return this.waitFor(`the step "${step}" of round ${round}`, () => NODES.every(isDone));
  }

  private async startCoordinator(): Promise<void> {
    await this.fleet.startCoordinator({ ...SKIP_TIME, ...this.database.environment });
  }
}
