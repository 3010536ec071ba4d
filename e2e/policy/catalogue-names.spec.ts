/** The commands that change a cluster's signed models and tasks. */
import { planPolicy } from '@secagg/protocol/internal/policy/plan-policy';
import { changePolicy, refreshStatement } from '../../apps/cli/src/authority/signing/documents';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet } from '../support/membership';

const fleet = new Fleet();
const readPairs = () => fleet.directory.policy().clusters[0].layout?.pairs;

beforeAll(async () => {
  await initFleet(fleet, '--nodes a,b,c,d,e,f --models gpt-4o');
  await deployCoordinator(fleet);
});
afterAll(() => fleet.close());

it('suggests a similar model for an unknown one', async () => {
  expect(await fleet.run('cluster remove-model GPT-4o')).toMatchObject({
    status: 1,
    err: expect.stringContaining('unknown model GPT-4o (do you mean gpt-4o?)'),
  });
});

it('adds a look-alike model only with --new', async () => {
  expect(await fleet.run('cluster add-model GPT-4o')).toMatchObject({
    status: 1,
    err: expect.stringContaining('--new'),
  });
  await fleet.json('cluster add-model GPT-4o --new');
  expect(readPairs()?.models).toEqual(['GPT-4o', 'gpt-4o', 'm']);
  await fleet.json('cluster remove-model GPT-4o,gpt-4o');
  expect(readPairs()?.models).toEqual(['m']);
});

it('retains the other tasks when it adds or removes one', async () => {
  for (const line of ['add-task search code', 'remove-task code']) await fleet.json(`cluster ${line}`);
  expect(readPairs()?.tasks).toEqual(['chat', 'general', 'search']);
});

it('removes a stored name with a semicolon', async () => {
  const { directory } = fleet;
  const policy = directory.policy();
  const { clusters } = planPolicy(policy, policy.clusters[0].cluster, { models: ['m', 'b;c'] }, { nowMs: 0 }).terms;
  changePolicy(directory, directory.authority(), { clusters });
  refreshStatement(directory);
  await fleet.json('fleet publish');
  await fleet.json('cluster remove-model b;c');
  expect(readPairs()?.models).toEqual(['m']);
});
