/** Checks that the coordinator's responses conform to its OpenAPI document for any input. */
import { Conformance } from '@secagg/fixtures/api/conformance';
import { databaseContent } from '@secagg/fixtures/api/database-content';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from './support/fleet';
import { queryPostgres } from './support/statements';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

/** Raise the rate limits, which would otherwise reject most inputs before they are processed. */
const limits = {
  perAddressPerSecond: 1_000_000,
  perAddressBurst: 10_000_000,
  perRouterPerSecond: 1_000_000,
  perRouterBurst: 10_000_000,
};

/** Returns a digest of each table, apart from those that a replica rewrites periodically. */
async function readContent(fleet: CoordinatorFleet): Promise<unknown> {
  const url = fleet.databaseUrl;
  if (url === undefined) return databaseContent(fleet.at('data'));
  // The round's last task deletes its contributions.
  await until(async () => (await queryPostgres(url, 'SELECT 1 FROM tasks')).length === 0);
  return queryPostgres(
    url,
    `SELECT tablename, md5(query_to_xml(format('SELECT * FROM %I AS t ORDER BY t', tablename), true, false, '')::text)
    FROM pg_tables WHERE schemaname = 'public' AND tablename NOT IN ('snapshots', 'waiting_routers') ORDER BY tablename`,
  );
}

describe("the coordinator's OpenAPI document", () => {
  const fleet = new CoordinatorFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  const authorization = `Bearer ${fleet.writeLogin('reader', 'operator')}`;
  let running: TestCoordinator;
  let api: Conformance;

  beforeAll(async () => {
    running = await TestCoordinator.start(fleet, fleet.config({ loginsFile: fleet.at('logins'), limits }));
    const { client, origin } = running;
    running.startCommittee(1);
    await running.waitForEpoch();
    const { cluster, operator, routers } = fleet;
    const open = await client.startRound(cluster, operatorRequest(fleet, operator, { action: 'start-round', cluster }));
    for (const identity of routers) {
      const router = new HttpRouter(fleet.view, identity);
      await router.send(client, open, router.build(open, 1000));
    }
    expect(await client.roundStatus(cluster, 1, { waitMs: 50_000 })).toMatchObject({ phase: 'published' });
    // The attested outcome is the round's last event, so the state is stable afterwards.
    expect(await client.outcome(cluster, 1, { waitMs: 50_000 })).toBeDefined();
    api = await Conformance.of({
      origin,
      authorization,
      known: {
        cluster: [cluster],
        round: ['1'],
        router: routers.map(({ id }) => id),
        pair: ['m1:t1'],
        member: ['0'],
        from: ['0'],
      },
    });
  });
  afterAll(async () => {
    await api?.close();
    await running.stop();
  });

  it('documents every response to a read, and reads change nothing', async () => {
    const before = await readContent(fleet);
    const statuses = await api.check(['get']);
    expect(await readContent(fleet)).toEqual(before);
    // Every other operation returned at least one successful body to validate.
    const refused = [...statuses].filter(([, seen]) => [...seen].every((status) => status >= 400));
    expect(refused.map(([operation]) => operation).sort()).toEqual([
      'get-arrivals',
      'get-evidence',
      'get-freshness',
      'get-page',
      'get-page-file',
      'get-presence',
    ]);
  });

  it('documents every response to a write', async () => {
    expect((await api.check(['post', 'put', 'delete'])).size).toBeGreaterThan(10);
  });
});
