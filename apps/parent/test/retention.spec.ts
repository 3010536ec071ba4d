import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParentClient } from '@secagg/coordinator-api/parent/parent-client';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { startParent } from '../src/start';
import { LocalCohort } from './support/local-cohort';

const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-retention-'));
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => jest.restoreAllMocks());

it('deletes an expired total although no cohort publishes another round', async () => {
  const cohort = new LocalCohort('east');
  const server = cohort.serve();
  cohort.publish();
  const identityKeyFile = join(directory, 'parent.key');
  writeFileSync(identityKeyFile, '07'.repeat(32), { mode: 0o600 });
  const authorityKey = Buffer.from(cohort.config.authorityKey).toString('hex');
  const cohorts = [{ ...cohort.config, authorityKey, coordinatorUrl: await listen(server) }];
  const settings = { port: 0, dataDir: join(directory, 'data'), identityKeyFile, totalEveryMs: 200, cohorts };
  const parent = await startParent(settings, { logger: pino({ level: 'silent' }) });
  const client = new ParentClient({ url: parent.url });
  try {
    await eventually('the total', async () => (await client.total({ after: 0 })) !== undefined);
    const readClock = Date.now.bind(Date);
    jest.spyOn(Date, 'now').mockImplementation(() => readClock() + 31 * DAY_MS);
    const isDeleted = async (): Promise<boolean> => (await client.total({ after: 0 })) === undefined;
    await eventually('its deletion', isDeleted);
    expect(await isDeleted()).toBe(true);
  } finally {
    await client.close();
    await parent.close();
    server.close();
  }
});
