/** Runs one fleet from its first start to the final checks. */
import { readFileSync, rmSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { cleanUpOnExit } from '@secagg/fixtures/launcher';
import { UnsafeDraw } from '@secagg/test-support/random';
import { count, formatStack } from '@secagg/sandbox/report';
import { pollUntil } from '@secagg/test-support/wait';
import { finalChecks, isUndecided } from '@secagg/testbed/crashes/final-checks';
import { CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { acceptsSignals, type FleetKind } from '@secagg/testbed/crashes/terms';
import { drainBacklog, runRound, type RoundKind, SLOW_ROUND } from '@secagg/testbed/crashes/run-round';
import { subject, type Fixture } from '@secagg/testbed/crashes/fixture';
import { fetchEpoch, renewEpoch, renewFleet } from '@secagg/testbed/crashes/operator';
import { probe } from '@secagg/testbed/crashes/probe';
import { type KillOrder, type Orders } from './kills/order';
import { type CrashTestCommand } from './options';
import { type CrashPoint, type Need, unknownPoints } from './points';
import { type CrashFixture, createFixture, getProcessesByRole, type Scripts } from './create-fixture';
import { type CrashTestReport } from './report';
import { drawStoreFaults } from './store-faults/draw-faults';
import { StoreFaultInjector } from './store-faults/injector';

export interface Workload {
  readonly kind: FleetKind;
  readonly orders: Orders;
  /** Crash points that are reached only on the first start. They are tested first, one at a time. */
  readonly births?: readonly CrashPoint[];
  /** Replaces the default rounds, which run until all kills are done. */
  readonly plan?: RunPlan;
  /** The number of locks and failed commits to inject instead of kills. */
  readonly storeFaults?: number;
  /** Replaces the default number of nodes. */
  readonly routers?: number;
}

interface FleetRun extends Workload {
  readonly command: CrashTestCommand;
  readonly seed: string;
  readonly folder: string;
  readonly scripts: Scripts;
  readonly report: CrashTestReport;
  /** @param point the named point at which the process killed itself, if any */
  readonly onKill: (text: string, point?: CrashPoint) => void;
  readonly logProgress: (text: string) => void;
}

export interface RunPlan {
  readonly routers: number;
  /** Configuration overrides for the coordinator and the nodes. */
  readonly coordinator: object;
  readonly nodes: object;
  readonly run: (fixture: CrashFixture) => Promise<void>;
}

const EPOCH_LIMIT_MS = 90_000;

export async function runFleet(run: FleetRun): Promise<void> {
  const { kind, seed, folder, scripts, report, logProgress, plan, storeFaults } = run;
  const fleet = new CrashFleet(folder, kind, run.routers ?? plan?.routers);
  const fixture = await createFixture(fleet, new UnsafeDraw(seed), scripts, logProgress, {
    ...plan,
    canFailCommits: storeFaults !== undefined,
  });
  const { subjects, problems, rounds, witness, backlog } = fixture;
  const removeExitHandlers = cleanUpOnExit(() => fixture.launcher.signalAll('SIGKILL'));
  let killer: Killer | undefined;
  try {
    await firstStarts(fixture, run);
    killer = new Killer(fixture, run);
    await fetchEpoch(fixture, EPOCH_LIMIT_MS);
    if (storeFaults !== undefined) await driveStoreFaults(fixture, run, storeFaults);
    else await (plan ? plan.run(fixture) : driveRounds(fixture, killer));
    await killer.end();
    if (!isUndecided(fixture)) await drainBacklog(fixture, SLOW_ROUND);
    if (problems.length === 0) {
      await finalChecks(fixture);
      await auditByCommand(fixture);
    }
    checkTrace(fixture);
    await Promise.all([...subjects.values()].map((child) => child.stop()));
  } catch (error) {
    fixture.fail(formatStack(error));
  } finally {
    await killer?.end();
    await fixture.end();
    removeExitHandlers();
  }
  if (problems.length === 0 && !run.command.keep) rmSync(folder, { recursive: true, force: true });
  for (const { outcome } of rounds.values()) count(report.outcomes, outcome);
  report.contributions += witness.contributions.size;
  report.rounds += rounds.size;
  report.receipts += witness.receipts.size;
  report.batches += backlog.batches.length;
  report.problems.push(...problems);
  logProgress(
    `fleet ${report.fleets++} (${kind}): ${rounds.size} rounds, ${problems.length} failures, ${report.kills} kills so far`,
  );
}

/** Starts the fleet. Beforehand, one process of the matching role is killed at each first-start crash point. */
async function firstStarts(fixture: CrashFixture, { births = [], command, report, onKill }: FleetRun): Promise<void> {
  for (const point of births) {
    const name = getProcessesByRole(fixture)[point.role][0];
    const child = subject(fixture, name);
    await child.start(point.name, { powerLoss: command.powerLoss });
    await Promise.race([child.ended, pause(100)]);
    if (child.isRunning) {
      report.unreached.push(`${point.role} ${point.name}`);
      await child.kill();
    } else onKill(`${name} at ${point.name}`, point);
  }
  await subject(fixture, 'coordinator').start();
  await Promise.all(fixture.fleet.routers.map((id) => subject(fixture, id).start()));
}

function checkTrace({ traceFile, fail }: CrashFixture): void {
  const unknown = unknownPoints(readFileSync(traceFile, 'utf8').split('\n').filter(Boolean));
  if (unknown.length > 0)
    fail(`unknown crash points (add them to tools/testing/crash-test/src/points): ${unknown.join(', ')}`);
}

/** Verifies the last round with the `secagg audit` command, as a third party would. */
async function auditByCommand({ scripts, fleet, proxy, rounds }: CrashFixture): Promise<void> {
  const last = [...rounds.values()].at(-1);
  if (!last || last.outcome === 'undecided') return;
  const flags = ['--cluster', fleet.cluster, '--round', String(last.round), '--authority', fleet.at('authority.pub')];
  if (fleet.token !== undefined) flags.push('--token-file', fleet.write('token', fleet.token, 0o600));
  // The error of a failed command contains its output.
  await promisify(execFile)(process.execPath, [scripts.cli, 'audit', proxy.origin, ...flags]);
}

/** A crash point with one of these needs is reached in the kind of round that has the same name. */
const SPECIAL_ROUNDS = ['abort', 'transfer', 'observe', 'signal', 'undecided'] as const;
/** Probability of running a special round even though no pending crash point needs one. */
const VARIETY = 0.15;

async function driveRounds(fixture: Fixture, faults: Pick<Killer, 'isDone' | 'wanted'>): Promise<void> {
  while (!faults.isDone && fixture.problems.length === 0) {
    const wanted = faults.wanted();
    if (wanted.has('probe') || fixture.draw.chance(VARIETY)) await probe(fixture);
    if (wanted.has('epoch') || fixture.draw.chance(VARIETY / 3)) await renewEpoch(fixture);
    if (wanted.has('fleet') || fixture.draw.chance(VARIETY / 3)) await renewFleet(fixture);
    await runRound(fixture, chooseRound(fixture, wanted));
  }
}

async function driveStoreFaults(fixture: CrashFixture, run: FleetRun, length: number): Promise<void> {
  const faults = drawStoreFaults(fixture.fleet, new UnsafeDraw(`${run.seed}/store-faults`), length);
  const injector = new StoreFaultInjector(fixture, faults, ({ name, database, kind }) => {
    count(run.report.store_faults, `${database} ${kind}`);
    if (run.command.verbose) run.logProgress(`injected ${kind} into ${database} of ${name}`);
  });
  try {
    await driveRounds(fixture, injector);
  } finally {
    await injector.end();
  }
  if (fixture.problems.length > 0) return;
  // Restart the affected processes, so that the final checks see only what has reached their disks.
  const affected = [...new Set(faults.map(({ name }) => subject(fixture, name)))];
  await Promise.all(affected.map((child) => child.kill().then(() => child.start())));
}

function chooseRound({ fleet, draw }: Fixture, wanted: ReadonlySet<Need>): RoundKind {
  const kinds = [...wanted].flatMap((need) => SPECIAL_ROUNDS.filter((kind) => kind === need));
  const needsOrdinary = wanted.has('round') || wanted.has('presence');
  if (kinds.length > 0 && (draw.chance(0.7) || !needsOrdinary)) return draw.pick(kinds);
  // Prefer ordinary rounds, because a crash in an aborted round puts less data at risk.
  if (needsOrdinary || !draw.chance(VARIETY)) return 'ordinary';
  return draw.pick<RoundKind>(['abort', 'transfer', 'observe', acceptsSignals(fleet.kind) ? 'signal' : 'ordinary']);
}

/** Number of kill orders that are carried out concurrently. */
const CONCURRENCY = 3;
/** Time that a process has to reach its crash point. */
const CRASH_TIMEOUT_MS = 40_000;

/** Kills and restarts several processes concurrently while rounds are running. */
class Killer {
  private readonly busy = new Set<string>();
  /** The trigger that each waiting process needs to reach its crash point. */
  private readonly needs = new Map<string, Need>();
  private readonly slots: Promise<void>[];
  private isOver = false;

  constructor(
    private readonly fixture: CrashFixture,
    private readonly given: FleetRun,
  ) {
    this.slots = Array.from({ length: CONCURRENCY }, () => this.run());
  }

  /** Returns the triggers that the test should produce next. */
  wanted(): Set<Need> {
    return new Set(this.needs.values());
  }

  /** Killing stops after the first failure, to preserve the state for debugging. */
  private get hasEnded(): boolean {
    return this.isOver || this.fixture.problems.length > 0;
  }

  get isDone(): boolean {
    return this.isOver || (this.given.orders.isDone && this.busy.size === 0);
  }

  /** Stops issuing orders, and resolves once every process is running with no crash pending. */
  async end(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.slots);
  }

  private async run(): Promise<void> {
    const { orders } = this.given;
    while (!this.hasEnded && !orders.isDone) {
      const order = orders.next(this.fixture, this.busy);
      if (!order) {
        await pause(50);
        continue;
      }
      const names = [order.name, ...order.others];
      for (const name of names) this.busy.add(name);
      try {
        await this.carryOut(order);
      } catch (error) {
        this.fixture.fail(formatStack(error));
        this.isOver = true;
      } finally {
        for (const name of names) this.busy.delete(name);
      }
    }
  }

  private async carryOut(order: KillOrder): Promise<void> {
    const { orders, onKill, command } = this.given;
    const { name, others, at, afterMs, occurrence } = order;
    if (afterMs > 0) await pause(afterMs);
    await Promise.all([name, ...others].map((victim) => this.stopProcess(victim, order)));
    await Promise.all(others.map((other) => subject(this.fixture, other).start()));
    const process = subject(this.fixture, name);
    if (!at) return process.start();
    const point = occurrence === 1 ? at.name : `${at.name}#${occurrence}`;
    this.needs.set(name, at.need);
    try {
      await process.start(point, { powerLoss: command.powerLoss });
      await pollUntil(() => !process.isRunning || this.hasEnded, CRASH_TIMEOUT_MS);
      if (!process.isRunning) {
        await process.ended;
        onKill(`${name} at ${point}`, at);
      } else {
        orders.missed(order);
        await process.kill();
        onKill(`${name}, which did not reach ${point}`);
      }
    } finally {
      this.needs.delete(name);
    }
    await process.start();
  }

  private async stopProcess(name: string, { gently, afterMs }: KillOrder): Promise<void> {
    const process = subject(this.fixture, name);
    if (gently) {
      await process.stop();
      this.given.report.stops += 1;
      return;
    }
    await process.kill();
    this.given.onKill(`${name} after ${afterMs} ms`);
  }
}
