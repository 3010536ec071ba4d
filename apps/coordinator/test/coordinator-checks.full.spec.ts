/** Tests that the checks which follow every test of a coordinator can fail. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { until } from '@secagg/test-support/wait';
import { checkCoordinators } from './support/coordinator-checks';
import { CoordinatorFleet, type Store } from './support/fleet';
import { operatorRequest } from './support/parties';
import { executeStatement } from './support/statements';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of the fixture on it');
afterAll(() => server?.stop());

const stores: [string, Store][] = [['SQLite', 'sqlite']];
if (server) stores.push(['PostgreSQL', server]);

const createFleet = (store: Store): CoordinatorFleet =>
  new CoordinatorFleet({ store, routers: 2, committee: { size: 1, threshold: 1 } });

describe.each(stores)('on %s', (_name, store) => {
  let fleet: CoordinatorFleet;
  beforeEach(() => void (fleet = createFleet(store)));

  describe('when a statement fails', () => {
    async function readMissingTable(method: 'start' | 'spawn'): Promise<void> {
      const running = await TestCoordinator[method](fleet, fleet.config());
      await executeStatement(fleet, 'ALTER TABLE finished_rounds RENAME TO renamed');
      await running.client.read(`/v1/clusters/${fleet.cluster}/signal`);
      await running.stop();
    }

    it.each(['start', 'spawn'] as const)('fails the test of a coordinator from %s', async (method) => {
      await readMissingTable(method);
      await expect(checkCoordinators()).rejects.toThrow(/unplanned error.*finished_rounds/);
    });

    it('passes if the test planned that error', async () => {
      fleet.planError(/finished_rounds/);
      await readMissingTable('start');
      await expect(checkCoordinators()).resolves.toBeUndefined();
    });

    it('fails if the test planned only other failures', async () => {
      fleet.planOutage();
      fleet.planError(/another_table/);
      await readMissingTable('start');
      await expect(checkCoordinators()).rejects.toThrow('unplanned error');
    });
  });

  describe('when the journal and the state differ', () => {
    let running: TestCoordinator;
    beforeEach(async () => {
      running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: false }));
      await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
    });

    it('fails for a change without an event, and names the field', async () => {
      const { latestRound } = running.service.getJournal().state;
      latestRound.set('other', 7);
      await expect(checkCoordinators()).rejects.toThrow('state.latestRound.other is 7 in memory, but undefined');
      latestRound.clear();
      await running.stop();
    });

    it('fails for a lost entry, although the coordinator has stopped', async () => {
      // A coordinator on PostgreSQL would notice the loss of the last entry, and recover.
      const { position } = running.service.getJournal();
      await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
      await executeStatement(fleet, `DELETE FROM journal WHERE id = ${position}`);
      await running.stop();
      await expect(checkCoordinators()).rejects.toThrow('the journal does not replay');
    });
  });

  it('passes if an entry is appended while it reads the journal', async () => {
    const running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: false }));
    const { log } = running.service.getJournal().options;
    const read = jest.spyOn(log, 'everything').mockImplementationOnce(async (use) => {
      const stored = await log.everything(use);
      await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
      return stored;
    });
    await expect(checkCoordinators()).resolves.toBeUndefined();
    expect(read).toHaveBeenCalled();
    await running.stop();
  });
});

(server ? it : it.skip)('fails for an outage that the test did not plan', async () => {
  const fleet = createFleet(server as TestPostgres);
  const running = await TestCoordinator.start(fleet);
  server?.kill();
  await until(() => running.log.some(({ msg }) => msg === 'the database is unavailable'));
  await running.stop();
  server?.startAgain();
  await expect(checkCoordinators()).rejects.toThrow('unplanned database outage');
});
