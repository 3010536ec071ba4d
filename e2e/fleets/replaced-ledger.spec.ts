/** Tests that the ledger, and no other file, decides whether a node under a new key pays for its predecessor. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { eventually } from '@secagg/test-support/wait';
import { withRouterNode } from '../../apps/cli/src/services';
import { Services } from '../support/services';
import { MaintainedFleet } from '../support/maintained-fleet';

jest.setTimeout(120_000);

const fleet = new MaintainedFleet();
beforeAll(async () => {
  await fleet.init('--nodes a,b,c,d --owners one');
  await fleet.startCoordinator();
  await fleet.admit('a', 'b', 'c');
});
afterAll(() => fleet.close());

/** Runs a node until it has the policy, and returns the rho that its ledger has spent. */
async function runNode(name: string): Promise<number | undefined> {
  const services = new Services();
  try {
    const url = await services.start('router-node', fleet.at(name, 'router-node.json'), { SECAGG_PORT: '0' });
    const fetchPrivacy = async () => (await withRouterNode(url, undefined, (node) => node.status())).privacy;
    await eventually('the node has the policy', async () => (await fetchPrivacy()) !== null);
    return (await fetchPrivacy())?.spent_rho;
  } finally {
    await services.close();
  }
}

/** Returns the output of `join`. */
async function replaceNode(name: string): Promise<string> {
  await fleet.json(`routers revoke ${name}`);
  await fleet.json(`routers invite ${name} --preapprove`);
  const { out } = await fleet.join(name);
  expect(await fleet.maintain()).toContain(`approved ${name}`);
  return out;
}

/** Removes everything that the directory's .gitignore lists. */
function removeUntracked(name: string): void {
  for (const file of readdirSync(fleet.at(name)))
    if (/\.key($|\.)|^data$/.test(file)) rmSync(fleet.at(name, file), { recursive: true });
}

it('charges a copy from version control', async () => {
  removeUntracked('a');
  expect(await replaceNode('a')).toContain('this node replaces another');
  expect(await runNode('a')).toBeGreaterThan(0);
});

it('charges a node whose database has no ledger', async () => {
  removeUntracked('b');
  mkdirSync(fleet.at('b', 'data'), { mode: 0o700 });
  writeFileSync(fleet.at('b', 'data', 'router.db'), '', { mode: 0o600 });
  await replaceNode('b');
  expect(await runNode('b')).toBeGreaterThan(0);
});

it('does not charge a node that retains its ledger', async () => {
  await runNode('c');
  expect(await replaceNode('c')).not.toContain('this node replaces another');
  expect(await runNode('c')).toBe(0);
});
