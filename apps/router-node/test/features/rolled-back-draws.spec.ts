import { createPayload } from '@secagg/test-support/mock-gateway';
import { AccountTable } from '../../src/store/observations/claims/account-table';
import { SharedComparisons } from '../../src/store/observations/sample/shared-comparisons';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

jest.mock('../../src/secrets/secret-random', () => ({
  ...jest.requireActual('../../src/secrets/secret-random'),
  drawUniform: () => 0,
}));

const folder = useTestFolder();
let store: SharingStore;

beforeEach(async () => {
  store = new SharingStore(folder());
  await store.open();
  await store.runRound();
});
afterEach(() => store.service.close());

it('forgets a drawn request if its transaction is rolled back', async () => {
  const admit = jest.spyOn(SharedComparisons.prototype, 'admit');
  jest.spyOn(AccountTable.prototype, 'recordArrival').mockImplementationOnce(() => {
    throw new Error('disk I/O error');
  });
  await store.report(createPayload(1));
  const [[[row]]] = admit.mock.calls;
  expect(admit).toHaveReturnedWith(1);
  expect((admit.mock.contexts[0] as SharedComparisons).find(row)).toBeUndefined();
});
