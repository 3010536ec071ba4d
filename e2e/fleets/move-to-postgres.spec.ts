/** Follows docs/reference/storage.md, "Move from a file to PostgreSQL". */
import { CoordinatorClient } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { TestPostgres } from '@secagg/testbed/postgres';
import { LATE_SLOT } from '../support/send-slot';
import { kill, TrialFleet } from '../support/trial-fleet';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of a move to it');
const plan = { minParticipantsPerGroup: 2, maxParticipants: 2, privacy: { epsilon: 0.5 } };

(server ? describe : describe.skip)('after a move from a file to PostgreSQL', () => {
  let fleet: TrialFleet;
  let client: CoordinatorClient;
  let round: number;

  async function runRound(): Promise<number> {
    await eventually('a committee', async () => (await client.overview()).epoch !== null);
    const number = await fleet.startRound(60_000);
    expect(await fleet.outcome(number)).toMatchObject({ phase: 'published' });
    for (const id of fleet.ids) await fleet.settled(id, number);
    return number;
  }

  beforeAll(async () => {
    fleet = new TrialFleet(['router-0', 'router-1']);
    await fleet.create('--committee 1 --threshold 1 --min-participants 2 --assumed-colluders 0'.split(' '));
    const config = { port: await freePort(), autoEpochs: true, epochSetupTimeoutMs: 2000 };
    const original = await fleet.startCoordinator(plan, config);
    client = new CoordinatorClient({ url: fleet.origin });
    await Promise.all(fleet.ids.map((id) => fleet.startNode(id, LATE_SLOT)));
    await runRound();
    await kill(original);
    await fleet.startCoordinator(plan, config, { DATABASE_URL: server?.createDatabase() ?? '' });
    round = await runRound();
  }, 600_000);
  afterAll(async () => {
    await client?.close();
    await fleet.remove();
    server?.stop();
  });

  it('logs a new database instead of a rollback', () => {
    expect(fleet.coordinator?.log()).toContain("none of the fleet's earlier rounds");
    expect(fleet.coordinator?.log()).not.toContain('rollback');
  });

  it('skips round numbers', () => expect(round).toBeGreaterThan(4096));

  it('reports the loss of the regression history', async () =>
    expect((await client.overview()).due).toContainEqual(
      expect.objectContaining({ reason: 'regression_history_incomplete', severity: 'note' }),
    ));

  it('has no evidence against any party', async () => expect(await client.evidenceList()).toEqual([]));

  it('no longer serves the earlier round', () =>
    expect(fleet.secagg('audit', fleet.origin, '--round', '1')).rejects.toThrow('NOT VERIFIED'));

  it('retains the earlier privacy charge only on the nodes', async () => {
    const budget = await client.budget(fleet.cluster);
    expect((await fleet.status('router-0')).privacy?.spent_rho).toBeCloseTo(2 * (budget?.rho.spent ?? 0), 6);
  });
});
