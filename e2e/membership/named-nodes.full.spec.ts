/** Tests the commands that name, admit and replace nodes, against a real coordinator. */
import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { eventually } from '@secagg/test-support/wait';
import { type PartyId } from '@secagg/schema';
import { readInvitationFile } from '../../apps/cli/src/invitation-format/invitation-file';
import { withRouterNode } from '../../apps/cli/src/requests/clients';
import { Fleet } from '../support/fleet';
import {
  admit,
  deployCoordinator,
  fetchPublished,
  findInvitationFile,
  initFleet,
  initFleetWithoutOwners,
  joinFleet,
  locateSharedInvitations,
  maintain,
} from '../support/membership';
import { secagg } from '../../apps/cli/test/support/secagg';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => {
  delete process.env.SECAGG_ID;
  jest.restoreAllMocks();
  return fleet.close();
});

const fetchCertificate = async (id: string) => (await fetchPublished(fleet)).certificates.get(id as PartyId);
const failure = (text: string) => ({ status: 1, err: expect.stringContaining(text) });
const readWarnings = async (command: string) => ((await fleet.json(command)).warnings as string[] | undefined)?.join();

describe('fleet init --nodes', () => {
  it.each([
    ['f,e,d,c,b,a', 4, 5, 2, /^$/],
    ['e,d,c,b,a', 4, 4, 2, /^$/],
    ['a,b,c,d', 4, 3, 1, /only corrupt committee members/],
    ['a,b,c', 3, 3, 1, /add a fourth node/],
  ])('sizes the policy for %s without --owners', async (nodes, size, minimum, colluders, warning) => {
    const { warnings = [] } = await initFleet(fleet, `--nodes ${nodes}`);
    const { committee, clusters } = fleet.directory.policy();
    expect(committee).toMatchObject({ size, threshold: 2, candidates: nodes.split(',').slice(0, size).sort() });
    expect(clusters).toMatchObject([{ min_participants_per_group: minimum, min_assumed_colluders: colluders }]);
    expect((warnings as string[]).join()).toMatch(warning);
  });

  it.each(['a,b', 'a,b,a', 'a,b,operator', 'a,b,C', 'a,b,..'])('rejects %s and writes nothing', async (nodes) => {
    expect(await fleet.run(`fleet init acme --owners several --models m --nodes ${nodes}`)).toMatchObject({
      status: 2,
    });
    expect(fleet.directory.findRecord()).toBeUndefined();
  });

  it('keeps the shared invitation file secret', async () => {
    expect(JSON.stringify(await initFleet(fleet, '--owners one --nodes a,b,c'))).not.toContain('secagg1-');
    expect(statSync(locateSharedInvitations(fleet)).mode & 0o777).toBe(0o600);
    expect(readFileSync(fleet.directory.at('.gitignore'), 'utf8')).toContain('invitations.txt');
  });

  it('starts again after an interruption, but never replaces a complete fleet', async () => {
    jest.spyOn(Object.getPrototypeOf(fleet.directory), 'cancelInvitations').mockImplementationOnce(() => {
      throw new Error('interrupted');
    });
    const init = 'fleet init acme --owners several --models m --nodes a,b,c';
    expect((await fleet.run(init)).err).toContain('interrupted');
    await fleet.json(init);
    expect(await fleet.run(init)).toMatchObject(failure('already contains'));
  });

  it('keeps committee-only candidates out of the cluster', async () => {
    await initFleet(fleet, '--owners several --nodes a,b,c --candidates w,x,y,z');
    await deployCoordinator(fleet);
    await fleet.json('routers invite x --preapprove');
    await admit(fleet, 'a', 'w', 'x');
    expect((await fetchPublished(fleet)).policy.clusters[0].members).toEqual(['a', 'b', 'c']);
    expect((await fetchCertificate('x'))?.roles).toEqual(['committee']);
    await fleet.json('routers invite y --preapprove --roles router,committee');
    await joinFleet(fleet, 'y');
    // The policy cannot include y as a router, which must not block other nodes.
    await admit(fleet, 'b');
    expect(await readWarnings('fleet maintain --once')).toContain('cannot approve y');
  });
});

describe('fleet up', () => {
  it('shows about ten options', async () => {
    expect((await secagg('fleet', 'up', '--help')).out.match(/^ {2}--/gm)?.length).toBeLessThanOrEqual(12);
  });

  it('rejects a restart with different options', async () => {
    await fleet.json('fleet init acme --owners several --models m --nodes a,b,c');
    expect(await fleet.run('fleet up acme --owners several --models n --nodes a,b,c --dev')).toMatchObject(
      failure('(--models, --dev)'),
    );
    expect(await fleet.run('fleet up acme --owners several --models n,m --nodes a,b,c')).toMatchObject(
      failure('(--models)'),
    );
    expect(await fleet.run('fleet up other')).toMatchObject(failure('contains the fleet acme'));
  });
});

// Several owners have no shared file.
describe('the shared invitation file', () => {
  beforeEach(() => initFleet(fleet, '--owners one --nodes a,b,c'));

  it.each(['\r\n', '\r', ' \n\n# note\n\t'])('may have a BOM and the separator %j', (separator) => {
    const expected = readInvitationFile(locateSharedInvitations(fleet));
    writeFileSync(
      locateSharedInvitations(fleet),
      `\ufeff${readFileSync(locateSharedInvitations(fleet), 'utf8').replaceAll('\n', separator)}`,
    );
    expect(readInvitationFile(locateSharedInvitations(fleet))).toEqual(expected);
  });

  it('reports a truncated line without its text', () => {
    const [first, second] = readFileSync(locateSharedInvitations(fleet), 'utf8').split('\n');
    for (let length = 1; length < second.length; length += 7) {
      writeFileSync(locateSharedInvitations(fleet), `${first}\n${second.slice(0, length)}`);
      expect(() => readInvitationFile(locateSharedInvitations(fleet))).toThrow(/line 2: (?!.*secagg1-\w)/);
    }
  });

  it('accepts a UTF-16 file', () => {
    const expected = readInvitationFile(locateSharedInvitations(fleet));
    writeFileSync(
      locateSharedInvitations(fleet),
      `\ufeff${readFileSync(locateSharedInvitations(fleet), 'utf8')}`,
      'utf16le',
    );
    expect(readInvitationFile(locateSharedInvitations(fleet))).toEqual(expected);
  });
});

it('proposes candidates if the routers have their own names', async () => {
  // `--owners` requires named nodes.
  await initFleet(fleet, '--cluster eu');
  expect(await readWarnings('routers invite a b c d e')).toMatch(
    /no round can run.*fleet policy --candidates a,b,c,d /,
  );
  expect(await readWarnings('fleet policy --candidates a,b,c,d')).toBeUndefined();
});

it('names the directory of an earlier fleet as the cause of a failed join', async () => {
  const recreated = new Fleet();
  try {
    for (const created of [fleet, recreated]) {
      await initFleet(created, '--owners several --nodes a,b,c,d');
      await deployCoordinator(created);
    }
    await admit(fleet, 'a');
    const joinAgain = () =>
      secagg('join', recreated.url, `@${findInvitationFile(recreated, 'a')}`, '--dir', fleet.at('a'));
    expect(await joinAgain()).toMatchObject(failure(`${fleet.at('a')} belongs to another fleet`));
    rmSync(fleet.at('a'), { recursive: true });
    expect(await joinAgain()).toMatchObject({ status: 0 });
  } finally {
    await recreated.close();
  }
});

describe('with a coordinator', () => {
  beforeEach(async () => {
    await initFleet(fleet, '--owners several --nodes a,b,c,d,e,f');
    await deployCoordinator(fleet);
  });

  it('rejects an expired invitation', async () => {
    const clock = jest.spyOn(Date, 'now').mockReturnValue(Date.now() - 73 * 3_600_000);
    await fleet.json('routers invite a --preapprove');
    clock.mockRestore();
    expect(await joinFleet(fleet, 'a')).toMatchObject(failure('expired'));
  });

  it('gives new candidates the committee role, whether certified or invited', async () => {
    await admit(fleet, 'e');
    await fleet.json('fleet policy --candidates a,b,e,f');
    await admit(fleet, 'f');
    for (const id of ['e', 'f']) expect((await fetchCertificate(id))?.roles).toEqual(['committee', 'router']);
  });

  it('warns when a revocation empties a seat or stops the rounds', async () => {
    await admit(fleet, 'a');
    expect(await readWarnings('routers revoke a')).toMatch(/^a committee seat is empty.*--candidates b,c,d,e /);
    expect(await readWarnings('routers revoke b')).toMatch(/^no round can run.*needs 5 routers and has 4/);
  });

  it.each(['routers revoke a', 'routers invite a --preapprove'])('cancels an invitation with %s', async (command) => {
    await joinFleet(fleet, 'a');
    await fleet.json(command);
    expect(await maintain(fleet)).toEqual([]);
    expect(await fleet.run('routers approve --all')).toMatchObject(failure('cancelled'));
  });

  it('readmits a revoked node under a new key', async () => {
    await admit(fleet, 'a');
    const before = await fetchCertificate('a');
    await fleet.json('routers revoke a');
    expect(await joinFleet(fleet, 'a')).toMatchObject(failure('was revoked'));
    await fleet.json('routers invite a --preapprove');
    await admit(fleet, 'a');
    expect((await fetchCertificate('a'))?.public_key).not.toEqual(before?.public_key);
    expect((await joinFleet(fleet, 'a')).out).toContain('already on the roster');
  });

  it('exits with status 1 from one pass without the coordinator', async () => {
    await fleet.services.close();
    expect(await fleet.run('fleet maintain --once')).toMatchObject(failure('unavailable'));
  });
});

describe('with a shared invitation file', () => {
  beforeEach(async () => {
    await initFleet(fleet, '--owners one --nodes a,b,c,d,e,f');
    await deployCoordinator(fleet);
  });

  it('names a node by its directory, then SECAGG_ID, then the host', async () => {
    const host = hostname().toLowerCase().split('.')[0];
    expect(await joinFleet(fleet, 'one')).toMatchObject(failure(`no invitation for ${host}`));
    await fleet.json(`routers invite ${host} --preapprove`);
    expect(JSON.parse((await joinFleet(fleet, 'one')).out)).toMatchObject({ id: host });
    process.env.SECAGG_ID = 'b';
    expect(JSON.parse((await joinFleet(fleet, 'one')).out)).toMatchObject({ id: host });
    expect(JSON.parse((await joinFleet(fleet, 'two')).out)).toMatchObject({ id: 'b' });
  });
});

// With `--owners`, `approve --all` skips foreign invitations, and a replaced node pays only for its bounded spending.
describe('with a coordinator of a fleet without --owners', () => {
  beforeEach(async () => {
    await initFleetWithoutOwners(fleet, '--nodes a,b,c,d,e,f');
    await deployCoordinator(fleet);
  });

  it("leaves another copy's invitation to manual approval, which warns", async () => {
    cpSync(fleet.directory.path, fleet.at('copy'), { recursive: true });
    await fleet.json('routers invite a --preapprove', 'copy');
    cpSync(fleet.at('copy', 'invitations.txt'), locateSharedInvitations(fleet));
    await joinFleet(fleet, 'a');
    expect(await maintain(fleet)).toEqual([]);
    await joinFleet(fleet, 'b');
    expect((await fleet.json('routers approve --all')).warnings).toEqual([
      expect.stringMatching(/^a: .* did not issue/),
    ]);
  });

  it.each([
    ['its whole budget', [], (total: number) => total],
    ['the assumed rho', ['--assume-spent-rho', '0.25'], () => 0.25],
  ])('replaces an emptied node, and charges %s', async (_, options, getSpent) => {
    await admit(fleet, 'a');
    rmSync(fleet.at('a'), { recursive: true });
    expect(await joinFleet(fleet, 'a')).toMatchObject(failure('duplicate'));
    await fleet.json('routers revoke a');
    expect(await joinFleet(fleet, 'a')).toMatchObject(failure('duplicate'));
    await fleet.json('routers invite a --preapprove');
    await joinFleet(fleet, 'a', ...options);
    await admit(fleet, 'a');
    const config = fleet.at('a', 'router-node.json');
    const url = await fleet.services.start('router-node', config, { SECAGG_PORT: '0' });
    const { budgetRho } = JSON.parse(readFileSync(config, 'utf8')) as { budgetRho: number };
    const fetchPrivacy = async () =>
      (await withRouterNode(url, fleet.at('a', 'token.key'), (node) => node.status())).privacy;
    await eventually('the node has the policy', async () => (await fetchPrivacy()) !== null);
    expect((await fetchPrivacy())?.spent_rho).toBeCloseTo(getSpent(budgetRho), 3);
  });
});
