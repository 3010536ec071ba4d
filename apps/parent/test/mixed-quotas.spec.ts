/** Tests a parent whose cohorts differ only in their quotas. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addUp, sumsOfRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { startParent } from '../src/start';
import { ParentStore } from '../src/store';
import { LocalCohort } from './support/local-cohort';

const CONFLICT = 'rounds with quotas (east) and rounds without them (west) cannot share a total';

const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-quotas-'));
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => jest.restoreAllMocks());

async function serveCohort(name: string, quotas: boolean) {
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 1000, proofs: false, quotas } });
  const cohort = new LocalCohort(name, ['m:general'], layout);
  cohort.publish();
  const server = cohort.serve();
  const authorityKey = Buffer.from(cohort.config.authorityKey).toString('hex');
  return { server, config: { ...cohort.config, authorityKey, coordinatorUrl: await listen(server) } };
}

it('explains why it cannot add the rounds of both cohorts', async () => {
  const cohorts = [await serveCohort('east', true), await serveCohort('west', false)];
  const identityKeyFile = join(directory, 'parent.key');
  writeFileSync(identityKeyFile, '07'.repeat(32), { mode: 0o600 });
  const take = jest.spyOn(ParentStore.prototype, 'take');
  // No total closes until both rounds have arrived.
  const closeTotals = jest.spyOn(ParentStore.prototype, 'closeTotals').mockReturnValue([]);
  const lines: string[] = [];
  const logger = pino({ level: 'warn' }, { write: (line) => lines.push(line) });
  const configs = cohorts.map(({ config }) => config);
  const settings = { port: 0, dataDir: directory, identityKeyFile, totalEveryMs: 200, cohorts: configs };
  const parent = await startParent(settings, { logger });
  try {
    await eventually('both rounds', () => take.mock.calls.length === 2);
    closeTotals.mockRestore();
    await eventually('the warning', () => lines.length > 0);
    expect(lines).toEqual([expect.stringContaining(CONFLICT)]);
    expect(() => addUp(take.mock.calls.map(([opened]) => sumsOfRound(opened)))).toThrow(CONFLICT);
  } finally {
    await parent.close();
    for (const { server } of cohorts) server.close();
  }
});
