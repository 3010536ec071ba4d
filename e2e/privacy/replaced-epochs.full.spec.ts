import { TestPostgres } from '@secagg/fixtures/postgres';
import { testReplacedEpochs } from './replaced-epochs-suite';

const server = TestPostgres.start();
afterAll(() => server?.stop());

(server ? describe : describe.skip)('with a coordinator on PostgreSQL', () => {
  testReplacedEpochs(server);
});
