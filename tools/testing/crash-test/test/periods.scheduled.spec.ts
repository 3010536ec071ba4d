/**
 * Kills the processes of a whole recommended fleet during rounds that run in real time.
 * apps/router-node/test/storage/crash.spec.ts reaches the same crash points in one held round.
 */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { PeriodProcesses } from './period-processes';

jest.setTimeout(900_000);

let processes: PeriodProcesses;
afterAll(() => processes.close());

it('accounts for every observation after kills around each durable write', async () => {
  processes = await PeriodProcesses.create('recommended', findShippedProgram);
  const { fleet, launcher, crashPoints } = processes;
  await fleet.start();
  await fleet.report();
  await processes.publishRound();
  // The kills that lose a contribution come last, because those routers are not on the committee.
  const points = ['accepted', 'released', 'taken'].flatMap((write) =>
    ['in', 'after'].map((when) => `${when}-durable:observations-${write}`),
  );
  // A round needs five routers, so the second of those kills waits for the next round.
  points[5] += '#2';
  // Let the nodes settle first. Otherwise, one could reach its crash point before it listens.
  expect(await fleet.checkAccounts()).toEqual([]);
  await fleet.kill(ROUTERS);
  ROUTERS.forEach((id, i) => crashPoints.set(id, points[i]));
  await fleet.start(ROUTERS);
  const signals: unknown[] = [];
  const restarts = ROUTERS.map(async (id) => {
    signals.push((await launcher.get(id).ended).signal);
    await fleet.start([id]);
  });
  for (let isFirstRound = true; signals.length < ROUTERS.length; isFirstRound = false) {
    await fleet.report();
    await fleet.report(ROUTERS, 'unlisted');
    const { round } = await fleet.startRound();
    await fleet.report();
    if (isFirstRound) await fleet.kill(['coordinator']).then(() => fleet.start(['coordinator']));
    // Any outcome will do, because a node that misses its slot must also account for its observations.
    await fleet.readRound(round);
  }
  await Promise.all(restarts);
  expect(signals).toEqual(ROUTERS.map(() => 'SIGKILL'));
  expect(await fleet.checkAccounts()).toEqual([]);
});
