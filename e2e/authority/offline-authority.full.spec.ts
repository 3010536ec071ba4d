/** Follows "Keep the authority offline" in docs/reference/fleet.md with a real coordinator. */
import { readFileSync, writeFileSync } from 'node:fs';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet, listMembers, replaceDirectory } from '../support/membership';
import { followOffline, takeOffline } from '../support/offline-authority';

const ADMIT = 'Keep the authority offline';
const REVOKE = 'Revoke with an offline authority';
const RESTORE = 'Restore an offline authority';
let fleet: Fleet;

const join = async (id: string): Promise<unknown> => fleet.secagg(...(await fleet.invite(id)), '--json');
const follow = async (heading: string, names?: string): Promise<number[]> =>
  (await followOffline(fleet, heading, names)).map(({ status }) => status);
const sign = () =>
  secagg(
    'fleet',
    'sign',
    fleet.at('requests.json'),
    '--all',
    '--out',
    fleet.at('signed.json'),
    '--dir',
    fleet.at('offline', 'fleet'),
  );

async function listRouters(): Promise<string[]> {
  const { routers } = (await fleet.json('routers list')) as { routers: { id: string; state: string }[] };
  return routers.map(({ id, state }) => `${id} ${state}`);
}

beforeEach(async () => {
  fleet = new Fleet();
  await initFleet(fleet, '--owners several --nodes berlin,lagos,lima,osaka,oslo,perth');
  await deployCoordinator(fleet);
  takeOffline(fleet);
});
afterEach(() => fleet.close());

describe('when the online copy has invited a node', () => {
  beforeEach(() => join('tokyo'));

  it('names the inviter, and suspects no key', async () => {
    const outputs = (await followOffline(fleet, ADMIT)).map(({ out, err }) => out + err);
    expect(outputs[1]).toContain('tokyo was invited by operator; this machine cannot check');
    expect(outputs.join()).not.toContain('compromised');
  });

  it('lists the node as valid until it is revoked', async () => {
    await follow(ADMIT);
    expect(await listRouters()).toEqual(['tokyo valid']);
    expect(await follow(REVOKE, 'tokyo')).toEqual([0, 0]);
    expect(await listRouters()).toEqual(['tokyo revoked']);
    expect(await listMembers(fleet)).not.toContain('tokyo');
  });

  it('rejects published documents that its key did not sign', async () => {
    await fleet.operate('routers approve --all');
    const file = JSON.parse(readFileSync(fleet.at('requests.json'), 'utf8')) as { published: { roster: string } };
    await fleet.json(`fleet init acme --models m`, 'other');
    await fleet.json('fleet issue tokyo --roles router', 'other');
    await fleet.json('fleet roster', 'other');
    file.published.roster = readFileSync(fleet.at('other', 'roster.cbor'), 'base64');
    writeFileSync(fleet.at('requests.json'), JSON.stringify(file));
    expect(await sign()).toMatchObject({ status: 1, err: expect.stringContaining('signed the published documents') });
    expect(new FleetDirectory(fleet.at('offline', 'fleet')).certificates()).toHaveLength(2);
  });
});

it('warns online about an invitation from another directory', async () => {
  const { invitations } = (await fleet.json('routers invite tokyo', 'offline/fleet')) as {
    invitations: { join: string }[];
  };
  await fleet.secagg(...invitations[0].join.split(' ').slice(1), '--dir', fleet.at('tokyo'), '--json');
  for (const line of ['routers list', 'routers approve tokyo'])
    expect((await fleet.operate(line)).warnings).toContainEqual(expect.stringContaining('operator is compromised'));
});

describe("when the authority's backup lacks an admission", () => {
  beforeEach(async () => {
    await join('lima');
    await follow(ADMIT);
    replaceDirectory(fleet, 'backup', 'offline');
    await join('oslo');
    await follow(ADMIT);
    replaceDirectory(fleet, 'offline', 'backup');
  });

  it('admits the next node, and retains the earlier one', async () => {
    await join('perth');
    expect(await follow(ADMIT)).toEqual([0, 0, 0]);
    expect(await listMembers(fleet)).toEqual(['coordinator', 'lima', 'operator', 'oslo', 'perth']);
  });

  it('publishes a rejected revocation after a merge without requests', async () => {
    const [, rejected] = await followOffline(fleet, REVOKE, 'lima');
    expect(rejected.err).toMatch(/would drop oslo.*secagg routers approve --all/);
    expect(await follow(RESTORE)).toEqual([1, 0, 0]);
    expect(await listMembers(fleet)).toEqual(['coordinator', 'operator', 'oslo']);
  });

  it('merges nothing that a former key has signed', async () => {
    await fleet.secagg('fleet', 'hand-over', '--out', 'signed.json', '--dir', fleet.at('offline', 'fleet'), '--json');
    const [, signed, published] = await followOffline(fleet, RESTORE);
    expect([signed.out, published.err]).toEqual([
      expect.stringContaining('were not merged'),
      expect.stringContaining('would drop oslo'),
    ]);
  });
});
