/**
 * Tests that a finished epoch's secrets are removed from disk even if the process dies between deleting them and
 * truncating the write-ahead log.
 */
import { eventually } from '@secagg/test-support/wait';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { storedSecret } from '../support/stored-secret';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

afterEach(async () => {
  await node.stop('SIGKILL');
  await coordinator.close();
  fleet.remove();
});

const dataDir = () => join(fleet.folder, 'router-0-data');
const isOnDisk = (bytes: Buffer): boolean =>
  ['committee.db', 'committee.db-wal'].some(
    (name) => existsSync(join(dataDir(), name)) && readFileSync(join(dataDir(), name)).includes(bytes),
  );

it.each(['after-durable:epoch-erased', 'before-durable:purge'])(
  'erases epoch secrets after a crash at %s',
  async (point) => {
    fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
    coordinator = new CoordinatorDouble(fleet);
    await coordinator.listen();
    const start = async (environment: Record<string, string> = {}) => {
      node = await TestNode.spawn(
        fleet.environment('router-0', coordinator.port, {
          SECAGG_EPOCH_GRACE_MS: '1000',
          SECAGG_POLL_WAIT_MS: '300',
          ...environment,
        }),
      );
    };
    await start();
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await node.stop('SIGKILL');
    const secret = storedSecret(dataDir(), 1);
    expect(isOnDisk(secret)).toBe(true);

    await start({ SECAGG_UNSAFE_CRASH_AT: point });
    const { epoch: first } = coordinator.local.state;
    coordinator.startEpoch();
    await eventually('the next epoch', () => coordinator.local.state.epoch !== first);
    await eventually('its death', () => node.exit !== undefined);
    expect(isOnDisk(secret)).toBe(true);
    await start();
    expect(isOnDisk(secret)).toBe(false);
    await eventually('its second seat', async () => (await node.client.status()).committee?.seats.length === 1);
  },
);
