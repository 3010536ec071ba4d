/** Upgrades a running fleet of the last release in the order of docs/reference/upgrading.md. */
import { eventually } from '@secagg/test-support/wait';
import { LAST_RELEASE } from '@secagg/testbed/last-release';
import { fetchResponse } from '@secagg/testbed/stored-fleets/responses';
import { StoredDatabases } from '../support/stored-databases';
import { StoredFleet } from '../support/stored-fleet';
import { OTHER_NODES, released, SOME_NODES, testRollingUpgrade } from './rolling-upgrade-suite';

describe('an upgrade of the coordinator first', () => {
  testRollingUpgrade([['coordinator'], SOME_NODES, OTHER_NODES]);
});

describe('on PostgreSQL', () => {
  const databases = StoredDatabases.start();
  afterAll(() => databases?.stop());

  // A new migration makes the earlier replica respond with 503. The changelog must then announce the interruption.
  (databases ? it : it.skip)('the earlier replica keeps serving next to a new one', async () => {
    const fleet = await StoredFleet.unpack(`${LAST_RELEASE.version}-postgres`);
    try {
      const settings = { DATABASE_URL: String(databases?.load(fleet)), SECAGG_PORT: '0' };
      const replicas = [await fleet.startCoordinator(settings, released), await fleet.startCoordinator(settings)];
      const { token, responses } = fleet.manifest;
      const transcript = `/v1/clusters/${fleet.cluster}/rounds/1/transcript`;
      for (const { url } of replicas) {
        await eventually('a ready replica', async () => (await fetch(`${url}/readyz`)).ok);
        expect(await fetchResponse(url + transcript, token)).toBe(responses.coordinator[transcript]);
      }
    } finally {
      await fleet.close();
    }
  });
});
