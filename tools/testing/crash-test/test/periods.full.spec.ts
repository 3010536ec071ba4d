/** Switches a fleet of real processes that the last release created without periods to the recommended policy. */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { lastRelease } from '@secagg/testbed/last-release';
import { BATCH, ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { PeriodProcesses } from './period-processes';

jest.setTimeout(900_000);

let processes: PeriodProcesses;
afterAll(() => processes.close());

it('starts the first period at the last round before the upgrade', async () => {
  processes = await PeriodProcesses.create('without-periods', lastRelease());
  const { fleet } = processes;
  await fleet.start();
  const before = await processes.publishRound();
  await fleet.report();
  await fleet.kill();
  processes.findProgram = findShippedProgram;
  fleet.signPolicy('recommended');
  await fleet.start();
  const { config, requests } = await processes.publishRound();
  expect(config.start_ms).toBe(before.config.round_time_ms);
  expect(requests).toEqual(ROUTERS.map(() => BATCH));
  expect(await fleet.checkAccounts()).toEqual([]);
});
