/**
 * The scenes that test periods. Each has its own fleet, and runs only if `--scene` names it. The scenes that account
 * for every observation need exact sums, so they add no noise.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { BATCH, ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';
import { runIsolation } from './isolation';
import { runOutages } from './outages';
import { runWithSkewedClocks } from './skewed-clocks';
import { runSpanAttacks } from './spans';
import { PERIOD_MS, SCHEDULE, startFleet } from './start-fleet';

const ROUNDS_WITH_FAULTS = 4;

/** Checks that crashes and lost messages make no observation count twice or vanish. */
async function runWithFaults(stage: Stage): Promise<void> {
  const fleet = await startFleet(stage, { hasFaults: true, hasNoise: false });
  for (let left = ROUNDS_WITH_FAULTS; left > 0; left--) {
    await fleet.report();
    await fleet.report(ROUTERS, 'unlisted');
    const { round } = await fleet.startRound();
    await fleet.report();
    await fleet.readRound(round);
    stage.chaos.roundOver();
  }
  stage.chaos.calm();
  await fleet.start();
  await pause(2 * PERIOD_MS);
  if (!(await fleet.runRound())) stage.fail('no round was published after the faults had stopped');
  (await fleet.checkAccounts()).forEach(stage.fail);
}

/** Checks that an honest coordinator's schedule loses only the periods of nodes that stay down. */
async function runSchedule(stage: Stage): Promise<void> {
  const fleet = await startFleet(stage, { plan: SCHEDULE, hasNoise: false });
  const last = ROUTERS.slice(-1);
  let round = 0;
  const expectRound = async (situation: string, routers = ROUTERS.length): Promise<number> => {
    const result = await fleet.readRound(++round);
    const expected = ROUTERS.map((_, i) => (i < routers ? BATCH : 0)).join();
    if (result?.requests.join() !== expected)
      stage.fail(`${situation}: expected ${expected}, got ${result?.requests.join()}`);
    await pause(5000);
    return result?.config.round_time_ms ?? 0;
  };

  await pause(20_000);
  await fleet.report();
  const due = (await fleet.api.overview()).clusters[0].next;
  const rejection = await fleet.requestRound().then(() => 'a round', String);
  if (!rejection.includes(`due at ${due}`)) stage.fail(`expected a rejection that names ${due}, got ${rejection}`);
  if (Math.abs((await expectRound('in the first round')) - Date.parse(String(due))) > 1000)
    stage.fail(`the first round did not start at ${due}`);

  await fleet.report();
  await fleet.kill(last);
  await pause(1.5 * PERIOD_MS);
  await fleet.start(last);
  await expectRound('if a node restarts when the round is due');

  await fleet.report();
  await fleet.kill(last);
  await expectRound('if a node stays down', ROUTERS.length - 1);
  await fleet.start(last);
  await fleet.report();
  await expectRound('after a missed period');

  await fleet.report();
  const deliver = stage.lose({ messages: ['POST contributions'], from: ROUTERS.slice(-2) });
  if (await fleet.readRound(++round)) stage.fail('a round with four of six routers was published');
  deliver();
  await expectRound('after an abort');

  for (const days of [5, 10, 15]) {
    await fleet.report();
    await fleet.kill();
    for (const name of fleet.subjects.keys()) stage.chaos.setClock(name, days * DAY_MS);
    await fleet.start();
    await expectRound(`after a restart on day ${days}`);
  }
  (await fleet.checkAccounts()).forEach(stage.fail);

  await fleet.kill();
  for (const name of fleet.subjects.keys()) stage.chaos.setClock(name, 25 * DAY_MS);
  await fleet.start(ROUTERS);
  await fleet.report();
  await fleet.start();
  await expectRound('after an outage that exceeds the retention');
}

export const periodScenes: Readonly<Partial<Record<string, (stage: Stage) => Promise<void>>>> = {
  isolation: (stage) => runIsolation(stage, 'recommended'),
  'isolation-without-periods': (stage) => runIsolation(stage, 'without-periods'),
  'isolation-signals': (stage) => runIsolation(stage, 'signals'),
  'isolation-unchecked-layout': (stage) => runIsolation(stage, 'unchecked-layout'),
  spans: (stage) => runSpanAttacks(stage, true),
  'spans-unchecked': (stage) => runSpanAttacks(stage, false),
  'period-faults': runWithFaults,
  'period-outages': runOutages,
  'period-schedule': runSchedule,
  'period-skew': runWithSkewedClocks,
};
