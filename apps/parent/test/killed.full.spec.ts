/**
 * Kills the parent process at every write and response. Each round must end up in exactly one total, and a total that a
 * client has read must never change.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { ParentClient } from '@secagg/coordinator-api/parent/parent-client';
import { generateIdentityKey } from '@secagg/crypto';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { checkTotal, openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { SecaggError } from '@secagg/schema';
import { type Total } from '@secagg/schema/internal/messages/total';
import { listen } from '@secagg/test-support/ports';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { LocalCohort } from './support/local-cohort';

const points = [
  ...['round-taken', 'totals-closed', 'totals-released'].flatMap((write) =>
    ['before', 'in', 'after'].map((when) => `${when}-durable:${write}`),
  ),
  ...['received', 'before-reply', 'after-reply'].map((when) => `${when}:get-total`),
];
const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-killed-'));
const cohorts = ['east', 'west'].map((name) => new LocalCohort(name));
const { publicKey, secretKey } = generateIdentityKey((length) => new Uint8Array(length).fill(7));
const servers: Server[] = [];
let parent: ServiceProcess | undefined;

beforeAll(async () => {
  writeFileSync(join(directory, 'parent.key'), Buffer.from(secretKey).toString('hex'), { mode: 0o600 });
  const listed = [];
  for (const cohort of cohorts) {
    const { config } = cohort;
    const server = cohort.serve();
    servers.push(server);
    const authorityKey = Buffer.from(config.authorityKey).toString('hex');
    listed.push({ ...config, authorityKey, coordinatorUrl: await listen(server) });
  }
  const settings = { port: 0, dataDir: 'data', identityKeyFile: 'parent.key', totalEveryMs: 200, cohorts: listed };
  writeFileSync(join(directory, 'parent.json'), JSON.stringify(settings));
});
afterAll(async () => {
  await parent?.kill();
  for (const server of servers) server.close();
  rmSync(directory, { recursive: true });
});

/** Each total as it was first read, keyed by `closed_ms`. */
const known = new Map<number, Total>();

const roundsKnown = (): string[] =>
  [...known.values()].flatMap((total) => total.rounds.map(({ fleet, round }) => `${fleet} ${round}`));

/** Runs a parent and reads its totals, until it crashes or every round has been read. */
async function run(crashAt?: string): Promise<void> {
  const environment = { SECAGG_CONFIG: 'parent.json', ...(crashAt ? { SECAGG_UNSAFE_CRASH_AT: crashAt } : {}) };
  parent = new ServiceProcess({ name: 'parent', script: findShippedProgram('parent'), cwd: directory, environment });
  const url = await parent.url.catch((error: unknown) => {
    if (!crashAt) throw error;
  });
  // The parent may close a total and crash before it logs its address.
  if (!url) return;
  const client = new ParentClient({ url });
  try {
    for (let after = 0; ;) {
      const signed = await client.total({ after }, { attempts: 1 });
      if (!signed) {
        if (!crashAt && roundsKnown().length >= cohorts.length * points.length) return;
        await pause(20);
        continue;
      }
      const total = openTotal(publicKey, signed);
      expect(total).toEqual(known.get(total.closed_ms) ?? total);
      known.set((after = total.closed_ms), total);
      if (crashAt) continue;
      const proofs = await Promise.all(total.rounds.map((round) => client.cohortRound(round)));
      checkTotal(total, proofs, (fleet) => cohorts[fleet === 'east' ? 0 : 1].config.authorityKey);
    }
  } catch (error) {
    if (!(error instanceof SecaggError) || error.details.unreachable !== true) throw error;
  } finally {
    await client.close();
  }
}

it.each(points)('neither loses nor repeats a round if killed at %s', async (point) => {
  for (const cohort of cohorts) cohort.publish();
  await run(point);
  expect(await parent?.ended).toMatchObject({ signal: 'SIGKILL' });
});

it('ends with every round in exactly one total', async () => {
  // Read all totals again, and compare them with those read before the crashes.
  expect(known.size).toBeGreaterThan(0);
  await run();
  expect(roundsKnown().sort()).toEqual(
    cohorts.flatMap(({ config }) => points.map((_, i) => `${config.fleet} ${i + 1}`)).sort(),
  );
});
