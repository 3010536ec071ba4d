/** Sends a few hundred requests to real processes. `npm run fuzz` sends tens of thousands. */
import { join } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { type Result } from '../src/fuzz';
import { fuzzRoutes } from '../src/routes/fuzz-routes';
import { createFixture } from '../src/fixture';

beforeAll(checkPackagedPrograms);

it('receives only successes and coded problems from both services', async () => {
  const results: Result[] = [];
  await fuzzRoutes(
    createFixture('ci'),
    { seed: 'ci', inputs: 400, from: 0, scripts: join(__dirname, '../../../../dist/apps') },
    (result) => results.push(result),
  );
  expect(results.flatMap(({ finding }) => finding ?? [])).toEqual([]);
  const reports = results.map(({ report }) => report);
  expect(reports.map(({ target, inputs }) => [target, inputs])).toEqual([
    ['coordinator routes', 200],
    ['router-node routes', 200],
  ]);
  for (const { refused } of reports) expect(Object.keys(refused).length).toBeGreaterThan(3);
});
