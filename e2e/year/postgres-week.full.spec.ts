/** A short version of year.scheduled.spec.ts. It retains transcripts for three days, so that a week is enough. */
import { type Database, startPostgres } from './support/databases';
import { LongRun } from './support/long-run';

jest.setTimeout(900_000);

const TRANSCRIPT_DAYS = 3;
const database = startPostgres();

(database ? describe : describe.skip)('a fleet of processes on PostgreSQL', () => {
  let run: LongRun;
  beforeAll(() => (run = new LongRun(database as Database, TRANSCRIPT_DAYS)).start());
  afterAll(() => run.fleet.close());

  it('publishes six-hour rounds without a warning', () => run.runSixHourRounds(0.5));

  it('deletes expired transcripts, and retains their records', async () => {
    await run.runLongRounds(6);
    const { tables } = await run.fleet.measureCoordinator();
    expect(tables).toMatchObject({ transcripts: { rows: 1 }, finished_rounds: { rows: 3 } });
  });

  it('publishes a verified round after a backup and a restore', () => run.restoreAndRunRound());
});
