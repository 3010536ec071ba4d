/** Tests the first clean-up of a PostgreSQL database in which an earlier release never deleted anything. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { eventually } from '@secagg/test-support/wait';
import { kyselyOn, NO_LIMITS, openPool } from '../src/replicas/connect';
import { migrate, migrations, postgresTypes } from '../src/store/migrations';
import { CoordinatorFleet } from './support/fleet';
import { HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the test of its backlog');
afterAll(() => server?.stop());

const BACKLOG = 200;

(server ? it : it.skip)('publishes a round while it deletes a backlog', async () => {
  const fleet = new CoordinatorFleet({ store: server, routers: 3, committee: { size: 1, threshold: 1 } });
  const pool = openPool(fleet.databaseUrl as string, 2, NO_LIMITS);
  await migrate(kyselyOn(pool), postgresTypes, migrations);
  await pool.query(`
    INSERT INTO finished_rounds (round_key, cluster, round, phase, contributions, finished_at_ms)
      SELECT 'old/' || n, 'old', n, 'published', 3, n FROM generate_series(1, ${BACKLOG}) AS n;
    INSERT INTO transcripts (round_key, finished_at_ms, body) SELECT round_key, finished_at_ms, '' FROM finished_rounds;
    INSERT INTO transcript_parts (round_key, start, framing) SELECT round_key, 0, 'x' FROM transcripts`);
  const countOld = async (): Promise<number> =>
    (await pool.query("SELECT count(*) FROM transcripts WHERE round_key LIKE 'old/%'")).rows[0].count;
  // A lock on one row holds the clean-up halfway, for as long as the round takes. The wait for it may time out.
  fleet.planOutage();
  const holder = await pool.connect();
  await holder.query(`BEGIN; SELECT 1 FROM transcript_parts WHERE round_key = 'old/${BACKLOG / 2 + 1}' FOR UPDATE`);
  const settings = { finishedRoundRetentionMs: 1000, transcriptRetentionMs: 1000 };
  const running = await TestCoordinator.start(fleet, fleet.config(settings));
  try {
    await eventually('half of the backlog', async () => (await countOld()) === BACKLOG / 2);
    running.startCommittee(1);
    await running.waitForEpoch();
    const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
    const open = await running.client.startRound(fleet.cluster, request);
    for (const router of fleet.routers.map((identity) => new HttpRouter(fleet.view, identity)))
      await router.send(running.client, open, router.build(open, 3));
    await eventually('the result', async () => (await running.client.signal(fleet.cluster)) !== undefined);
    expect(await countOld()).toBe(BACKLOG / 2);
    await holder.query('COMMIT');
    await eventually('the rest of the backlog', async () => (await countOld()) === 0);
  } finally {
    holder.release(true);
    await running.stop();
    await pool.end();
  }
});
