/** Checks that short periods continue with every router if the clocks differ by almost the default tolerance. */
import { setTimeout as pause } from 'node:timers/promises';
import { ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';
import { PERIOD_MS, SCHEDULE, startFleet } from './start-fleet';

const SKEW_MS = 58_000;
const ROUNDS = 4;

export async function runWithSkewedClocks(stage: Stage): Promise<void> {
  const clocks = Object.fromEntries(ROUTERS.map((id, i) => [id, ((i % 3) - 1) * SKEW_MS]));
  const fleet = await startFleet(stage, { plan: SCHEDULE, hasNoise: false, clocks });
  await fleet.readRound(1);
  for (let round = 2; round <= ROUNDS; round++) {
    await pause(PERIOD_MS / 8);
    await fleet.report();
    const result = await fleet.readRound(round);
    if (result?.participants !== ROUTERS.length)
      stage.fail(`round ${round}: expected ${ROUTERS.length} routers, got ${result?.participants ?? 'an abort'}`);
  }
  (await fleet.checkAccounts()).forEach(stage.fail);
}
