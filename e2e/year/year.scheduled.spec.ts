/** Runs the recommended fleet as processes for 400 days on each database, and prints the disk space that it uses. */
import { createEmbeddedDatabase, type Database, startPostgres } from './support/databases';
import { listGrowingTables } from './support/growth';
import { NODES } from './support/long-running-fleet';
import { LongRun, type Sample } from './support/long-run';
import { type TableUsage } from './support/storage-usage';

jest.setTimeout(7_200_000);

/** Longer than the privacy budget's window, and than a node retains its results. */
const SIX_HOUR_DAYS = 30.5;
const LAST_DAY = 400;

function describeStorage({ day, rounds, services }: Sample): string {
  const { tables, diskBytes } = services.coordinator;
  const node = services[NODES[0]];
  const perRow = ({ bytes, rows }: TableUsage): number => Math.round(bytes / rows);
  const transcriptBytes = perRow({ bytes: tables.transcript_parts.bytes, rows: tables.transcripts.rows });
  return (
    `day ${Math.floor(day)}, ${rounds} rounds: the coordinator uses ${diskBytes} bytes, with ${transcriptBytes} per ` +
    `transcript and ${perRow(tables.finished_rounds)} per record; a node uses ${node.diskBytes}, with ` +
    `${perRow(node.tables['router.db/decided_round'])} per decision`
  );
}

const databases: [name: string, database: Database | undefined][] = [
  ['SQLite', createEmbeddedDatabase()],
  ['PostgreSQL', startPostgres()],
];

for (const [name, database] of databases)
  (database ? describe : describe.skip)(`a fleet of processes on ${name}`, () => {
    let run: LongRun;
    beforeAll(() => (run = new LongRun(database as Database)).start());
    afterAll(async () => {
      await run.fleet.close();
      const everyTenth = run.samples.filter((_, i) => i % 10 === 9 || i === run.samples.length - 1);
      console.log([name, ...everyTenth.map(describeStorage)].join('\n'));
    });

    it('publishes six-hour rounds for a month without a warning', () => run.runSixHourRounds(SIX_HOUR_DAYS));

    it('publishes until day 400, with renewed documents', async () => {
      await run.runLongRounds(LAST_DAY);
      expect(run.fleet.log.maintainerEvents).toEqual(expect.arrayContaining(['renewed policy', 'renewed coordinator']));
    });

    it('has no table that keeps growing', () => {
      expect(run.samples.at(-1)?.day).toBeGreaterThanOrEqual(LAST_DAY);
      expect(listGrowingTables(run.samples)).toEqual([]);
    });

    it('publishes a verified round after a backup and a restore', () => run.restoreAndRunRound());
  });
