/** Follows docs/guide/recover.md, "The whole server". */
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { Rehearsal } from './support/rehearsal';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the loss of a server on it');
afterAll(() => server?.stop());

describe.each(['the embedded database', ...(server ? ['PostgreSQL'] : [])])('a coordinator on %s', (database) => {
  const createDatabase = () => (database === 'PostgreSQL' ? server?.createDatabase() : undefined);
  let rehearsal: Rehearsal;

  beforeAll(async () => {
    rehearsal = new Rehearsal();
    await rehearsal.start({ databaseUrl: createDatabase() });
  });
  afterAll(() => rehearsal.close());

  async function replaceServer(): Promise<void> {
    const { directory } = rehearsal.fleet;
    await rehearsal.killCoordinator();
    rmSync(rehearsal.onServer(), { recursive: true });
    mkdirSync(rehearsal.onServer());
    rehearsal.databaseUrl = createDatabase();
    for (const name of ['coordinator.json', 'authority.pub'])
      copyFileSync(directory.at('parties', 'coordinator', name), rehearsal.onServer(name));
    await rehearsal.follow('The whole server', { example: 0 });
    for (const name of ['policy.cbor', 'roster.cbor', 'freshness.cbor'])
      copyFileSync(directory.at(name), rehearsal.onServer(name));
    await rehearsal.follow('The whole server', { example: 1 });
  }

  it('continues above the rounds and epochs of a lost server', async () => {
    const { fleet } = rehearsal;
    await rehearsal.runRound();
    await fleet.operate('epoch start');
    const lost = await rehearsal.runRound();
    await replaceServer();

    expect(await rehearsal.expectRecovered()).toBeGreaterThan(lost + 4096);
    expect(fleet.coordinator?.log()).toContain("none of the fleet's earlier rounds");
  });
});
