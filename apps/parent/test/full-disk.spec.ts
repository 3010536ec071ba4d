/** Tests a parent with a full disk. It must serve its existing totals, and add the missed rounds later. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParentClient } from '@secagg/coordinator-api/parent/parent-client';
import { generateIdentityKey } from '@secagg/crypto';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { listen } from '@secagg/test-support/ports';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { LocalCohort } from './support/local-cohort';

const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-full-'));
const cohort = new LocalCohort('east');
const server = cohort.serve();
let parent: ServiceProcess | undefined;

afterAll(async () => {
  await parent?.kill();
  server.close();
  rmSync(directory, { recursive: true });
});

it('serves totals while the disk is full, and loses no round', async () => {
  const { publicKey, secretKey } = generateIdentityKey((length) => new Uint8Array(length).fill(7));
  writeFileSync(join(directory, 'parent.key'), Buffer.from(secretKey).toString('hex'), { mode: 0o600 });
  const authorityKey = Buffer.from(cohort.config.authorityKey).toString('hex');
  const cohorts = [{ ...cohort.config, authorityKey, coordinatorUrl: await listen(server) }];
  const settings = { port: 0, dataDir: 'data', identityKeyFile: 'parent.key', totalEveryMs: 200, cohorts };
  writeFileSync(join(directory, 'parent.json'), JSON.stringify(settings));

  const start = async (fileBlocks?: number): Promise<string> => {
    const script = findShippedProgram('parent');
    const environment = { SECAGG_CONFIG: 'parent.json' };
    parent = new ServiceProcess({ name: 'parent', script, cwd: directory, environment, fileBlocks });
    return parent.url;
  };
  const rounds = async (url: string): Promise<number[]> => {
    const client = new ParentClient({ url });
    const found: number[] = [];
    try {
      for (let after = 0; ;) {
        const signed = await client.total({ after });
        if (!signed) return found;
        const total = openTotal(publicKey, signed);
        found.push(...total.rounds.map(({ round }) => round));
        after = total.closed_ms;
      }
    } finally {
      await client.close();
    }
  };

  const url = await start(400);
  const isFull = async () => (await fetch(`${url}/readyz/store`)).status === 503;
  let published = cohort.publish();
  // Otherwise, a slow parent could fill the disk with rounds before it closes its first total.
  await eventually('the first total', async () => (await rounds(url)).length > 0);
  await eventually('the disk is full', async () => {
    if (published < 60) published = cohort.publish();
    return isFull();
  });
  const served = await rounds(url);
  expect(served.length).toBeGreaterThan(0);
  expect(served.length).toBeLessThan(published);
  expect(parent?.exit).toBeUndefined();

  await parent?.stop();
  const later = await start();
  await eventually('all rounds are in a total', async () => (await rounds(later)).length === published);
  expect(new Set(await rounds(later)).size).toBe(published);
  expect(await parent?.stop()).toMatchObject({ code: 0 });
});
