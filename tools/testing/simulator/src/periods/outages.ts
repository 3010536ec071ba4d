/**
 * Services stop while a round collects, and return more than one period later. That round aborts, and the next
 * published round must contain the requests that the nodes had acknowledged.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { BATCH, type PeriodFleet, type PublishedCounts, ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';
import { PERIOD_MS, SCHEDULE, startFleet } from './start-fleet';

/** Exceeds the time after which the coordinator gives up on a round's decision. */
const UNDECIDED_MS = 240_000;

interface Outage {
  readonly stopped: readonly string[];
  readonly lengthMs: number;
  /** How long after the coordinator the nodes start. */
  readonly nodeDelayMs: number;
}

const EVERY_SERVICE = ['coordinator', ...ROUTERS];
const OUTAGES: Readonly<Record<string, Outage>> = {
  'every service stopped': { stopped: EVERY_SERVICE, lengthMs: 1.5 * PERIOD_MS, nodeDelayMs: 3000 },
  'the nodes returned late': { stopped: EVERY_SERVICE, lengthMs: 1.5 * PERIOD_MS, nodeDelayMs: UNDECIDED_MS },
  // A retry also aborts before these nodes return, so their marks are not the time of the latest round.
  'two nodes stopped': { stopped: ROUTERS.slice(-2), lengthMs: 5 * PERIOD_MS, nodeDelayMs: 0 },
};

export async function runOutages(stage: Stage): Promise<void> {
  const fleet = await startFleet(stage, { plan: SCHEDULE, hasNoise: false });
  await pause(20_000);
  let round = 0;
  for (const [situation, { stopped, lengthMs, nodeDelayMs }] of Object.entries(OUTAGES)) {
    await fleet.report();
    const deliver = stage.lose({ messages: ['POST contributions'], from: stopped });
    await waitUntilPrepared(fleet, ++round);
    await fleet.kill(stopped);
    deliver();
    await pause(lengthMs);
    await fleet.start(stopped.filter((name) => name === 'coordinator'));
    await pause(nodeDelayMs);
    await fleet.start();

    let result: PublishedCounts | undefined;
    while (!result) result = await fleet.readRound(++round);
    const requests = result.requests.join();
    const expected = ROUTERS.map(() => BATCH).join();
    if (requests !== expected) stage.fail(`after ${situation}: expected ${expected}, got ${requests}`);
    await pause(5000);
  }
  (await fleet.checkAccounts()).forEach(stage.fail);
}

async function waitUntilPrepared(fleet: PeriodFleet, round: number): Promise<void> {
  for (const id of ROUTERS)
    await fleet.callNode(id, `prepare round ${round}`, async (client) =>
      (await client.status()).participations.find((participation) => participation.round === round),
    );
}
