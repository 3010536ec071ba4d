/** Switches a fleet of real processes that an earlier release created to the recommended policy. */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { extractRelease } from '@secagg/testbed/last-release';
import { BATCH, ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { PeriodProcesses } from './period-processes';

jest.setTimeout(900_000);

let processes: PeriodProcesses;
afterAll(() => processes.close());

it('starts the first period at the last round before the upgrade', async () => {
  processes = await PeriodProcesses.create('basic', extractRelease('0b262025'));
  const { fleet } = processes;
  await fleet.start();
  const before = await processes.publishRound();
  await fleet.report();
  await fleet.kill();
  processes.findProgram = findShippedProgram;
  // An upgrade does not add quotas, because that switch discards the current period.
  fleet.signPolicy('recommended', { quotas: false });
  await fleet.start();
  const { config, requests } = await processes.publishRound();
  expect(config.start_ms).toBe(before.config.round_time_ms);
  expect(requests).toEqual(ROUTERS.map(() => BATCH));
  expect(await fleet.checkAccounts()).toEqual([]);
});
