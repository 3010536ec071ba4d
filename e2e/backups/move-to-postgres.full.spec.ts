/** Moves a coordinator to an empty PostgreSQL database without a backup. e2e/recovery has the move with one. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of a move to it');

(server ? describe : describe.skip)('after a move from a file to PostgreSQL', () => {
  let fleet: Fleet;
  let round: number;

  beforeAll(async () => {
    fleet = new Fleet();
    // On PostgreSQL, the coordinator uses the database's clock, so the test cannot skip a period.
    await fleet.start({ options: '--models m', hasPeriods: false });
    await fleet.runRound();
    await fleet.coordinator?.stop();
    // A node reports its earlier rounds as soon as it reconnects.
    await eventually('a lost connection', async () => !(await fleet.status('router-0')).coordinator.reachable);
    await fleet.startCoordinator({ DATABASE_URL: server?.createDatabase() ?? '' });
    await fleet.operate('fleet maintain --once');
    round = await fleet.runRound();
  });
  afterAll(async () => {
    await fleet.close();
    server?.stop();
  });

  it('logs a new database instead of a rollback', () => {
    expect(fleet.coordinator?.log()).toContain("none of the fleet's earlier rounds");
    expect(fleet.coordinator?.log()).not.toContain('rollback');
  });

  it('skips round numbers', () => expect(round).toBeGreaterThan(4096));

  it('reports the loss of the regression history', async () =>
    expect((await fleet.client.overview()).due).toContainEqual(
      expect.objectContaining({ reason: 'regression_history_incomplete', severity: 'note' }),
    ));

  it('has no evidence against any party', async () => expect(await fleet.client.evidenceList()).toEqual([]));

  it('no longer serves the earlier round', () =>
    expect(fleet.secagg('audit', fleet.url, '--round', '1')).rejects.toThrow('NOT VERIFIED'));

  it('retains the earlier privacy charge only on the nodes', async () => {
    const budget = await fleet.client.budget(fleet.cluster);
    expect((await fleet.status('router-0')).privacy?.spent_rho).toBeCloseTo(2 * (budget?.rho.spent ?? 0), 6);
  });
});
