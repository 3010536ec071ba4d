import { createPayload } from '@secagg/test-support/mock-gateway';
import { AccountTable } from '../../src/store/observations/claims/account-table';
import { SharedComparisons } from '../../src/store/observations/sample/shared-comparisons';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

// Every eligible request is drawn.
jest.mock('../../src/secrets/secret-random', () => ({
  ...jest.requireActual('../../src/secrets/secret-random'),
  drawUniform: () => 0,
}));

const directory = useTestFolder();
afterEach(() => jest.restoreAllMocks());

it('forgets the row of a drawn request after a rollback', async () => {
  const store = SharingStore.withPairs(directory());
  await store.open();
  await store.runRound();
  const admit = jest.spyOn(SharedComparisons.prototype, 'admit');
  jest.spyOn(AccountTable.prototype, 'recordArrival').mockImplementationOnce(() => {
    throw new Error('disk I/O error');
  });
  await store.report(createPayload(1));
  await store.service.close();
  const [[[row]]] = admit.mock.calls;
  expect(admit).toHaveReturnedWith(1);
  expect((admit.mock.contexts[0] as SharedComparisons).find(row)).toBeUndefined();
});
