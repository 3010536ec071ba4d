import { takeStoreKey } from '@secagg/host/identity-file';
import { isWiped } from '@secagg/test-support/memory';
import { useTestNode } from '../support/use-test-node';

jest.mock('@secagg/host/identity-file', () => {
  const actual = jest.requireActual<{ takeStoreKey: typeof takeStoreKey }>('@secagg/host/identity-file');
  return { ...actual, takeStoreKey: jest.fn(actual.takeStoreKey) };
});
const isStoreKeyWiped = (): boolean => isWiped(jest.mocked(takeStoreKey).mock.results.at(-1)!.value.bytes);
const node = useTestNode();

it('wipes the store key when the node stops', async () => {
  await node.start();
  expect(isStoreKeyWiped()).toBe(false);
  await node.stop();
  expect(isStoreKeyWiped()).toBe(true);
});
