/** Follows docs/reference/recovery.md, "Several losses in a row" and the procedures around it. */
import { rmSync } from 'node:fs';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { eventually } from '@secagg/test-support/wait';
import { Rehearsal } from './support/rehearsal';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping repeated recoveries on it');
afterAll(() => server?.stop());

async function fetchEpoch({ fleet }: Rehearsal): Promise<number> {
  const certificate = await fleet.client.currentEpoch();
  return certificate ? epochMessage.decode(certificate.body).epoch : 0;
}

describe.each(['the embedded database', ...(server ? ['PostgreSQL'] : [])])('a coordinator on %s', (database) => {
  const createDatabase = () => (database === 'PostgreSQL' ? server?.createDatabase() : undefined);
  let rehearsal: Rehearsal;

  beforeAll(async () => {
    rehearsal = new Rehearsal();
    await rehearsal.start({ databaseUrl: createDatabase() });
  });
  afterAll(() => rehearsal.close());

  async function loseDisk(): Promise<void> {
    await rehearsal.killCoordinator();
    rmSync(rehearsal.onServer('data'), { recursive: true, force: true });
    rehearsal.databaseUrl = createDatabase();
  }

  it('restores a backup after it has started without its database', async () => {
    const { databaseUrl, fleet } = rehearsal;
    await rehearsal.runRound();
    await rehearsal.run('server', `secagg backup ${databaseUrl ? '--postgres' : 'data'} coordinator.backup`);
    await loseDisk();
    await rehearsal.follow('Without a backup');
    await eventually('a skipped epoch', async () => (await fetchEpoch(rehearsal)) > 4096);
    const skipped = await fetchEpoch(rehearsal);
    // Members receive a certificate with their next work. A round would also give the routers something to prove.
    await fleet.operate('epoch start');
    for (const id of fleet.ids.slice(0, 4))
      await eventually(
        `${id} to see the epoch`,
        async () => Number((await fleet.status(id)).committee?.epoch) >= skipped,
      );

    await loseDisk();
    await rehearsal.follow(databaseUrl ? 'Restore PostgreSQL' : 'Restore the embedded database');
    await rehearsal.expectRecovered();
    expect(await fetchEpoch(rehearsal)).toBeGreaterThan(skipped);
  });
});

describe('a fleet with the embedded database', () => {
  let rehearsal: Rehearsal;
  beforeAll(async () => {
    rehearsal = new Rehearsal();
    await rehearsal.start();
  });
  afterAll(() => rehearsal.close());

  const findProblem = (problems: readonly Due[] | undefined, reason: string): Due | undefined =>
    problems?.find((problem) => problem.reason === reason);

  it('recovers from numbers out of reach with the advised setting', async () => {
    const { fleet } = rehearsal;
    await rehearsal.runRound();
    const { privacy } = await fleet.status('router-0');
    await rehearsal.killCoordinator();
    // Nodes must not see the first restore, so they are down while the coordinator applies it.
    for (const id of fleet.ids) await fleet.stopNode(id);
    const values = { COUNT: '600000' };
    await rehearsal.follow('A node is locked out', { example: 0, values });
    await rehearsal.killCoordinator();
    for (const name of ['data.old', 'current.backup']) rmSync(rehearsal.onServer(name), { recursive: true });
    await rehearsal.follow('A node is locked out', { example: 0, values });
    for (const id of fleet.ids) await fleet.startNode(id);

    const findAtCoordinator = async (reason: string) => findProblem((await fleet.client.overview()).due, reason);
    await eventually('four rejections', async () =>
      /^4 /.test((await findAtCoordinator('seats_rejected'))?.detail ?? ''),
    );
    expect(await findAtCoordinator('no_epoch')).toBeUndefined();
    const advice = findProblem((await fleet.status('router-0')).due, 'out_of_reach')?.action;
    const [, name, value] = /\((SECAGG_\w+)\) to (\d+)/.exec(advice ?? '') ?? [];
    for (const id of fleet.ids) {
      await fleet.stopNode(id);
      await fleet.startNode(id, { [name]: value });
    }

    expect(privacy?.spent_rho).toBeGreaterThan(0);
    expect((await fleet.status('router-0')).privacy?.spent_rho).toBe(privacy?.spent_rho);
    expect(await rehearsal.expectRecovered()).toBeGreaterThan(1_200_000);
  });

  it('can test a backup while the fleet runs', async () => {
    await rehearsal.run('server', 'secagg backup data coordinator.backup');
    const [restored] = await rehearsal.follow('Test a backup');
    expect(restored).toContain('coordinator.db');
  });

  it("charges a new node the spending of its owner's earlier fleet", async () => {
    const { fleet } = rehearsal;
    await fleet.enrol(['newcomer'], '--assume-spent-rho 0.25');
    await fleet.startNode('newcomer');
    await eventually('the ledger', async () => (await fleet.status('newcomer')).privacy !== null);
    expect((await fleet.status('newcomer')).privacy?.spent_rho).toBeCloseTo(0.25);
  });
});
