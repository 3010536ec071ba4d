/** Tests that the ledger, and no other file, decides whether a node under a new key pays for its predecessor. */
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { eventually } from '@secagg/test-support/wait';
import { setUpStandalone } from '../../apps/cli/src/features/standalone';
import { createToken } from '../../apps/cli/src/node/node-token';
import { withRouterNode } from '../../apps/cli/src/requests/clients';
import { Services } from '../support/services';
import { Fleet } from '../support/fleet';
import { admit, deployCoordinator, findInvitationFile, initFleet, joinFleet, maintain } from '../support/membership';

jest.setTimeout(120_000);

const fleet = new Fleet();
beforeAll(async () => {
  // With public documents, even a node that the fleet does not know begins a ledger.
  await initFleet(fleet, '--nodes a,b,c,d,e,f,g --owners several --readers anyone');
  await deployCoordinator(fleet);
  await admit(fleet, 'a', 'b', 'c', 'd', 'e', 'f', 'g');
});
afterAll(() => fleet.close());

/** Runs a node until it has the policy, and returns the rho that its ledger has spent. */
async function runNode(name: string): Promise<number | undefined> {
  const services = new Services();
  try {
    const url = await services.start('router-node', fleet.at(name, 'router-node.json'), { SECAGG_PORT: '0' });
    const fetchPrivacy = async () =>
      (await withRouterNode(url, fleet.at(name, 'token.key'), (node) => node.status())).privacy;
    await eventually('the node has the policy', async () => (await fetchPrivacy()) !== null);
    return (await fetchPrivacy())?.spent_rho;
  } finally {
    await services.close();
  }
}

async function inviteAgain(name: string): Promise<void> {
  await fleet.json(`routers revoke ${name}`);
  await fleet.json(`routers invite ${name} --preapprove`);
}

/** Returns the output of `join`. */
async function replaceNode(name: string, ...options: string[]): Promise<string> {
  await inviteAgain(name);
  const { out } = await joinFleet(fleet, name, ...options);
  expect(await maintain(fleet)).toContain(`approved ${name}`);
  return out;
}

/** Removes everything that the directory's .gitignore lists. */
function removeUntracked(name: string): void {
  for (const file of readdirSync(fleet.at(name)))
    if (/\.key($|\.)|^data$/.test(file)) rmSync(fleet.at(name, file), { recursive: true });
}

function createEmptyDatabase(name: string): void {
  mkdirSync(fleet.at(name, 'data'), { recursive: true, mode: 0o700 });
  writeFileSync(fleet.at(name, 'data', 'router.db'), '', { mode: 0o600 });
}

it('charges a copy from version control', async () => {
  removeUntracked('a');
  expect(await replaceNode('a')).toContain('this node replaces another');
  expect(await runNode('a')).toBeGreaterThan(0);
});

it('charges a node whose database has no ledger', async () => {
  removeUntracked('b');
  createEmptyDatabase('b');
  await replaceNode('b');
  expect(await runNode('b')).toBeGreaterThan(0);
});

it('does not charge a node that retains its ledger', async () => {
  await runNode('c');
  expect(await replaceNode('c')).not.toContain('this node replaces another');
  expect(await runNode('c')).toBe(0);
});

describe("when the directory's ledger lacks the predecessor's spending", () => {
  const rejection = { status: 1, err: expect.stringContaining('choose an empty directory') };

  it('rejects a copy that ran before its replacement', async () => {
    removeUntracked('d');
    // This fails because the name is in use, but it generates a key with which the node can start.
    await joinFleet(fleet, 'd');
    createToken(fleet.at('d'));
    await runNode('d');
    await inviteAgain('d');
    expect(await joinFleet(fleet, 'd')).toMatchObject(rejection);
  });

  it('rejects the directory of an earlier node of that name', async () => {
    await runNode('e');
    cpSync(fleet.at('e'), fleet.at('earlier'), { recursive: true });
    rmSync(fleet.at('e'), { recursive: true });
    await replaceNode('e');
    await inviteAgain('e');
    expect(await fleet.run(`join ${fleet.url} @${findInvitationFile(fleet, 'e')}`, 'earlier')).toMatchObject(rejection);
  });
});

describe('with --assume-spent-rho', () => {
  it('charges that amount if the database has no ledger', async () => {
    createEmptyDatabase('f');
    await replaceNode('f', '--assume-spent-rho', '0.25');
    expect(await runNode('f')).toBeCloseTo(0.25, 3);
  });

  it('charges a standalone node nothing if join is repeated', async () => {
    rmSync(fleet.at('g'), { recursive: true });
    await setUpStandalone(fleet.at('g'), undefined, {});
    createEmptyDatabase('g');
    await inviteAgain('g');
    expect(await joinFleet(fleet, 'g', '--assume-spent-rho', '0')).toMatchObject({ status: 0 });
    expect(await joinFleet(fleet, 'g', '--assume-spent-rho', '0')).toMatchObject({ status: 0 });
    expect(await runNode('g')).toBe(0);
  });
});
