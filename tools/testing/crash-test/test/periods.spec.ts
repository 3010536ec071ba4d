/**
 * Switches a fleet of real processes that an earlier release created to the recommended policy, and kills them during
 * rounds. The rounds have no noise, because the tests account for every observation.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Launcher } from '@secagg/sandbox/launcher';
import { freePort } from '@secagg/test-support/ports';
import { bundled } from '@secagg/testbed/bundles';
import { extractRelease } from '@secagg/testbed/last-release';
import { BATCH, PeriodFleet, type PublishedCounts, ROUTERS } from '@secagg/testbed/periods/period-fleet';

jest.setTimeout(900_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-periods-'));
const launcher = new Launcher();
const EVERY_ROUTER = { min_participants_per_group: ROUTERS.length };
let findProgram: (app: 'coordinator' | 'router-node') => string | Promise<string> = extractRelease('d4c6b0b7');
let fleet: PeriodFleet;
/** The point at which each process kills itself after its next start. */
const crashPoints = new Map<string, string>();

/** Repeats a round if a node has missed its slot. An abort returns every node's data, so the result is the same. */
async function publishRound(): Promise<PublishedCounts> {
  return (await fleet.runRound(EVERY_ROUTER)) ?? publishRound();
}

beforeAll(async () => {
  fleet = new PeriodFleet(directory, `http://127.0.0.1:${await freePort()}`, {
    policy: 'basic',
    periodMs: 1000,
    hasNoise: false,
  });
  for (const [name, file] of fleet.writeConfigs({ durationMs: 30_000 })) {
    const subject = {
      url: undefined as string | undefined,
      start: async (): Promise<void> => {
        const script = await findProgram(name === 'coordinator' ? name : 'router-node');
        const point = crashPoints.get(name);
        crashPoints.delete(name);
        subject.url = await launcher.start(name, script, file, {
          environment: point ? { SECAGG_UNSAFE_CRASH_AT: point } : {},
        }).url;
      },
      kill: async (): Promise<void> => void (await launcher.get(name).kill()),
      lastWords: (): string => launcher.get(name).lastWords(12),
    };
    fleet.subjects.set(name, subject);
  }
  await fleet.start();
});
afterAll(async () => {
  await fleet.closeClients();
  await launcher.killAll();
  rmSync(directory, { recursive: true, force: true });
});

it('starts the first period at the last round before the upgrade', async () => {
  const before = await publishRound();
  await fleet.report();
  await fleet.kill();
  findProgram = bundled;
  fleet.signPolicy('recommended');
  await fleet.start();
  const { config, requests } = await publishRound();
  expect(config.start_ms).toBe(before.config.round_time_ms);
  expect(requests).toEqual(ROUTERS.map(() => BATCH));
});

it('accounts for every observation after kills around each durable write', async () => {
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
