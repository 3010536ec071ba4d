import { readOwnKeys } from '@secagg/host/identity-file';
import { isWiped } from '@secagg/test-support/memory';
import { pino } from 'pino';
import { startCoordinator } from '../src/service';
import { RoundStore } from '../src/store/round-store';
import { CoordinatorFleet } from './support/fleet';

jest.mock('@secagg/host/identity-file', () => {
  const actual = jest.requireActual<{ readOwnKeys: typeof readOwnKeys }>('@secagg/host/identity-file');
  return { ...actual, readOwnKeys: jest.fn(actual.readOwnKeys) };
});
const isStoreKeyWiped = (): boolean => isWiped(jest.mocked(readOwnKeys).mock.results.at(-1)!.value.storeKey.bytes);

function start() {
  const fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
  const environment = { SECAGG_CONFIG: fleet.writeConfig(fleet.config()), SECAGG_STORE_KEY: 'ab'.repeat(32) };
  return startCoordinator({}, { logger: pino({ level: 'silent' }), environment });
}

it('wipes the store key before the coordinator serves requests', async () => {
  const service = await start();
  const wasWiped = isStoreKeyWiped();
  await service.close();
  expect(wasWiped).toBe(true);
});

it('wipes the store key if the start fails', async () => {
  jest.spyOn(RoundStore.prototype, 'check').mockRejectedValueOnce(new Error('read-only database'));
  await expect(start()).rejects.toThrow('read-only database');
  expect(isStoreKeyWiped()).toBe(true);
});
