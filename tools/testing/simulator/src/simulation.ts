/** Runs a single seed, from starting the fleet to the final checks. */
import { rmSync } from 'node:fs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { UnsafeDraw } from '@secagg/test-support/random';
import { formatStack } from '@secagg/sandbox/report';
import { sum } from '@secagg/sandbox/statistics';
import { type Mix, selectMix } from './faults/mix';
import { Party } from './platform/party';
import { type Platform } from './platform/platform';
import type * as Scenario from './scenario';
import { Stage, STAGE, type Workload } from './stage';

/** Omitted options are derived from the seed. */
export interface Order extends Partial<Workload> {
  readonly seed: number;
  readonly mix: Partial<Mix>;
  /** Whether to print every event. */
  readonly trace?: boolean;
}

export type Outcome = Awaited<ReturnType<typeof simulate>>;

/** A simulation that exceeds this much virtual time is considered hung. */
const LIMIT_MS = 48 * HOUR_MS;
const EVENTS_SHOWN = 60;
/** Exceeds the duration of a long poll plus the time that a client has to read a response. */
const UNREAD_LIMIT_MS = 45_000;

export async function simulate(platform: Platform<typeof Scenario>, { seed, trace, mix, ...given }: Order) {
  const { scheduler, programs, network } = platform;
  const before = process.cpuUsage();
  // One round exposes most bugs, but some depend on state left over from a previous round.
  const rounds = new UnsafeDraw(`${seed}/rounds`).pick([1, 1, 1, 2]);
  const workload = { rounds, changes: 0, pauseMs: 0, isLong: false, ...given };
  const faults = { ...selectMix(String(seed), workload.changes > 0), ...mix };
  const stage = new Stage(platform, String(seed), faults, workload, trace ? console.log : undefined);
  const driver = new Party(STAGE, '10.0.1.1', `${seed}/${STAGE}`);
  let result: Scenario.ScenarioResult = { rounds: {}, epochChanges: 0 };
  let isFinished = false;
  scheduler.after(0, driver, () => {
    void programs.scenario
      .runScenario(stage)
      .then((value) => (result = value))
      .catch((error: unknown) => stage.fail(formatStack(error)))
      .finally(() => (isFinished = true));
  });
  stage.chaos.start();
  // An unhandled rejection would terminate a real process.
  const onRejection = (error: unknown) => {
    const { current } = scheduler;
    if (current?.isAlive) stage.trouble(current.name, `had an unhandled rejection: ${formatStack(error)}`);
  };
  process.on('unhandledRejection', onRejection);
  try {
    await scheduler.run(() => isFinished || scheduler.nowMs > LIMIT_MS);
    if (!isFinished) stage.fail('the simulation did not finish within its virtual time limit');
    for (const name of network.unreadSince(scheduler.nowMs - UNREAD_LIMIT_MS))
      stage.fail(`${name} did not close a connection whose client stopped reading`);
  } catch (error) {
    stage.fail(formatStack(error));
  }
  const { problems, log, coverage, sizes } = stage;
  const events = problems.length > 0 ? log.last(undefined, EVENTS_SHOWN) : [];
  const machines = [...stage.machines.values()];
  try {
    driver.die();
    for (const machine of machines) await machine.kill();
    await scheduler.finish();
  } finally {
    // The listener would otherwise swallow this function's own failure, and the caller would wait forever.
    process.off('unhandledRejection', onRejection);
  }
  rmSync(stage.folder, { recursive: true, force: true });
  const { user, system } = process.cpuUsage(before);
  return {
    seed,
    /** Digest of all events and their timestamps. */
    digest: log.digest(),
    problems,
    /** The last events before the end of a failed simulation. Empty on success. */
    events,
    crashes: sum(machines.map(({ crashes }) => crashes)),
    ...result,
    virtualMs: Math.round(scheduler.nowMs),
    cpuMs: (user + system) / 1000,
    coverage,
    sizes,
  };
}
