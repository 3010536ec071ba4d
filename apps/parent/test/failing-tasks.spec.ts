/** Breaks each background task of a parent in turn. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParentClient } from '@secagg/coordinator-api/parent/parent-client';
import { speedUpFailures } from '@secagg/fixtures/tasks';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics, writeMonitorToken } from '@secagg/test-support/monitor-token';
import { pino } from 'pino';
import { startParent } from '../src/start';
import { ParentStore } from '../src/store';
import { LocalCohort } from './support/local-cohort';

const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-tasks-'));
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => jest.restoreAllMocks());

it.each([
  ['totals', 'closeTotals'],
  ['retention', 'release'],
] as const)('names %s while it fails, and then clears it', async (name, method) => {
  const cohort = new LocalCohort('east');
  const server = cohort.serve();
  cohort.publish();
  const identityKeyFile = join(directory, 'parent.key');
  writeFileSync(identityKeyFile, '07'.repeat(32), { mode: 0o600 });
  const authorityKey = Buffer.from(cohort.config.authorityKey).toString('hex');
  const cohorts = [{ ...cohort.config, authorityKey, coordinatorUrl: await listen(server) }];
  const settings = {
    port: 0,
    dataDir: join(directory, name),
    identityKeyFile,
    monitorTokenFile: writeMonitorToken(directory),
    totalEveryMs: 200,
    cohorts,
  };
  speedUpFailures(name);
  const broken = jest.spyOn(ParentStore.prototype, method).mockImplementation(() => {
    throw new Error('planted fault');
  });
  const parent = await startParent(settings, { logger: pino({ level: 'silent' }) });
  const read = (path: string) => fetch(parent.url + path);
  const client = new ParentClient({ url: parent.url });
  const listFailing = async () => (await client.status()).failing_tasks;
  try {
    await eventually('the condition', async () => (await listFailing())?.length === 1);
    expect((await listFailing())?.[0].detail).toMatch(new RegExp(`task ${name} .*planted fault`));
    expect(await scrapeMetrics(parent.url)).toMatch(/failures_total\{reason="internal"\} [1-9]/);
    await eventually('readiness', async () => (await read('/readyz')).ok);
    broken.mockRestore();
    await eventually('the end of the condition', async () => (await listFailing())?.length === 0);
  } finally {
    await client.close();
    await parent.close();
    server.close();
  }
});
