/** Tests that a real fleet pauses while PostgreSQL rejects a round's record, and then resumes automatically. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import pg from 'pg';
import { Fleet } from '../support/fleet';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of a round that it cannot store');

(server ? describe : describe.skip)('when the database rejects the record of one round', () => {
  let fleet: Fleet;
  let database: pg.Client;

  beforeAll(async () => {
    const url = (server as TestPostgres).createDatabase();
    fleet = new Fleet();
    // On PostgreSQL, the coordinator uses the database's clock, so the test cannot skip a period.
    await fleet.initialise({ options: '--models m', hasPeriods: false });
    await fleet.startCoordinator({ DATABASE_URL: url, SECAGG_LEASE_MS: '500' });
    await fleet.enrol();
    await fleet.startNodes();
    database = new pg.Client(url);
    await database.connect();
    await database.query('ALTER TABLE finished_rounds ADD CONSTRAINT planted CHECK (round <> 1)');
    const round = await fleet.startRound(`--max-participants ${fleet.ids.length}`);
    expect(await round.finish(fleet.ids.map((id) => fleet.node(id).client))).toMatchObject({ phase: 'published' });
  });
  afterAll(async () => {
    await database.end();
    await fleet.close();
    server?.stop();
  });

  it("rejects the operator's next round, and names the cause", async () => {
    const operator = fleet.directory.at('parties', fleet.operator);
    const starting = fleet.operate(`round start ${fleet.url} --cluster ${fleet.cluster}`, '--operator', operator);
    await expect(starting).rejects.toThrow('has stored the outcome of round 1');
  });

  it('no longer asks any member to attest the unwritten round', async () => {
    await expect(fleet.client.transcript(fleet.cluster, 1, { attempts: 1 })).rejects.toMatchObject({
      code: 'unavailable',
    });
    for (const id of fleet.ids) {
      const reply = await fleet.client.work(id, { waitMs: 0 });
      expect(reply?.work.items ?? []).not.toContainEqual(expect.objectContaining({ round: 1 }));
    }
  });

  it("logs the constraint's SQLSTATE, but not the rejected row", () => {
    expect(fleet.coordinator?.log()).toContain('23514');
    expect(fleet.coordinator?.log()).not.toContain('Failing row');
  });

  it('delivers the first round once the database accepts it', async () => {
    await database.query('ALTER TABLE finished_rounds DROP CONSTRAINT planted');
    for (const id of fleet.ids) await fleet.waitUntilSettled(id, 1);
    expect((await fleet.readResult(1)).signal.participant_count).toBe(fleet.ids.length);
  });

  it('then publishes the next round, which every node verifies', async () => {
    expect(await fleet.runRound()).toBe(2);
    expect((await fleet.readResult(2)).signal.participant_count).toBe(fleet.ids.length);
  });
});
