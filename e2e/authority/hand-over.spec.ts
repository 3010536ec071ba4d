/** Rotates the authority's key in a directory that was restored from before the admission of perth. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { CoordinatorClient } from '@secagg/client';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { Fleet } from '../support/fleet';
import {
  admit,
  deployCoordinator,
  fetchPublished,
  initFleet,
  listMembers,
  replaceDirectory,
} from '../support/membership';
import { type Running } from '../support/services';

const fleet = new Fleet();
const { directory } = fleet;
const SIGNED = fleet.at('signed.json');
const REJECTION = /nothing was published.* would drop perth\b.*A rejected hand-over/;
let coordinator: Running;
let formerKey: string;

const startCoordinator = async (): Promise<void> =>
  void (coordinator = await fleet.services.embed('coordinator', fleet.at('server', 'coordinator.json'), {}));
const rotateOffline = () => fleet.secagg('fleet', 'hand-over', '--out', SIGNED, '--json');
const readFiles = (): string[] =>
  readdirSync(directory.path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => `${name} ${readFileSync(`${parentPath}/${name}`, 'hex')}`);

async function expectRejected(line: string): Promise<void> {
  const { status, err } = await fleet.run(line);
  expect({ status, err }).toEqual({ status: 1, err: expect.stringMatching(REJECTION) });
  expect(directory.certificates().map(({ certificate }) => certificate.id)).not.toContain('perth');
  replaceDirectory(fleet, 'rejected', 'fleet');
  replaceDirectory(fleet, 'fleet', 'backup');
  expect(hex((await fetchPublished(fleet)).authorityKey)).toBe(formerKey);
  replaceDirectory(fleet, 'fleet', 'rejected');
}

/** Gives the directory higher versions than the coordinator has, so that the coordinator would accept its documents. */
async function signAhead(): Promise<void> {
  for (let i = 0; i < 2; i++) await fleet.json('fleet renew --no-publish');
}

beforeAll(async () => {
  await initFleet(fleet, '--owners several --nodes berlin,lagos,lima,osaka,oslo,perth');
  coordinator = await deployCoordinator(fleet);
  await admit(fleet, 'oslo');
  replaceDirectory(fleet, 'backup', 'fleet');
  await admit(fleet, 'perth');
  formerKey = hex(directory.publicKey());
  await coordinator.stop();
  replaceDirectory(fleet, 'server-backup', 'server');
  await startCoordinator();
});
beforeEach(() => replaceDirectory(fleet, 'fleet', 'backup'));
afterEach(() => void jest.restoreAllMocks());
afterAll(() => fleet.close());

describe('after a hand-over that did not merge', () => {
  beforeEach(async () => {
    await signAhead();
    await rotateOffline();
  });

  it.each(['fleet publish', 'fleet maintain --once', 'fleet renew coordinator', 'routers revoke oslo'])(
    '%s publishes nothing, and adopts no party',
    (line) => expectRejected(line),
  );

  it('compares a publication that has a token', async () => {
    writeFileSync(fleet.at('token'), 'ab'.repeat(32), { mode: 0o600 });
    const { status, err } = await fleet.run('fleet publish', 'fleet', '--token-file', fleet.at('token'));
    expect({ status, err }).toEqual({ status: 1, err: expect.stringMatching(REJECTION) });
  });

  it('does not replace the key again', async () => {
    await expectRejected('fleet hand-over');
    expect(directory.handOvers()).toHaveLength(1);
  });

  it('compares the roster after a second hand-over too', async () => {
    await rotateOffline();
    await expectRejected('fleet publish');
  });

  it('sends nothing to a coordinator that returns after the comparison', async () => {
    jest.spyOn(CoordinatorClient.prototype, 'fleet').mockRejectedValue(new SecaggError('unavailable', 'starting'));
    const upload = jest.spyOn(CoordinatorClient.prototype, 'putFleet');
    expect(await fleet.run('routers revoke oslo')).toMatchObject({
      status: 1,
      err: expect.stringContaining('starting'),
    });
    expect(upload).not.toHaveBeenCalled();
    expect(directory.listSignedRevocations()).toContain(directory.onRoster().find(({ id }) => id === 'oslo')?.serial);
  });

  describe('in an online copy', () => {
    const publishFile = async (): Promise<string> =>
      fleet.secagg('fleet', 'publish', '--signed', SIGNED).then(JSON.stringify, String);

    beforeEach(() => {
      replaceDirectory(fleet, 'fleet', 'backup');
      rmSync(directory.at('authority.key'));
    });

    it('rejects the signed file before it imports anything', async () => {
      const before = readFiles();
      expect(await publishFile()).toMatch(REJECTION);
      expect(readFiles()).toEqual(before);
    });

    it('does not import the signed file during an outage', async () => {
      jest.spyOn(CoordinatorClient.prototype, 'fleet').mockRejectedValue(new SecaggError('unavailable', 'starting'));
      const before = readFiles();
      expect(await publishFile()).toContain('starting');
      expect(readFiles()).toEqual(before);
    });
  });
});

it('completes an interrupted hand-over, but rejects its publication', async () => {
  await signAhead();
  new FleetDirectory(directory.path).handOver();
  await expectRejected('fleet hand-over');
  await expectRejected('fleet publish');
});

it('publishes a hand-over to a node with a token, without a warning', async () => {
  await fleet.secagg('fleet', 'hand-over', '--out', SIGNED, '--json');
  const token = fleet.at('node-token');
  writeFileSync(token, 'cd'.repeat(32), { mode: 0o600 });
  const settings = { SECAGG_TOKEN_FILE: token, SECAGG_COORDINATOR_URL: await claimUnreachableUrl() };
  const node = await fleet.startNode('oslo', settings);
  const { status, err } = await fleet.run(`fleet publish ${node.url}`, 'fleet', '--token-file', token);
  await fleet.stopNode('oslo');
  expect({ status, err }).toEqual({ status: 0, err: '' });
});

describe('when the coordinator receives the new key', () => {
  afterEach(async () => {
    await coordinator.stop();
    replaceDirectory(fleet, 'server', 'server-backup');
    await startCoordinator();
  });

  it('changes the key only once the coordinator is back', async () => {
    await coordinator.stop();
    await fleet.run('routers revoke oslo');
    const before = readFiles();
    expect(await fleet.run('fleet hand-over')).toMatchObject({ status: 1, err: expect.stringContaining('--out') });
    expect(readFiles()).toEqual(before);

    await startCoordinator();
    const { authority } = await fleet.json('fleet hand-over');
    expect(authority).not.toBe(formerKey);
    expect(hex((await fetchPublished(fleet)).authorityKey)).toBe(authority);
    expect(await listMembers(fleet)).toEqual(['coordinator', 'operator', 'perth']);
    expect(await fleet.run('fleet maintain --once')).toMatchObject({ status: 0 });
  });

  it.each(['fleet publish', 'fleet maintain --once'])('%s warns if it cannot read the roster', async (line) => {
    await signAhead();
    await rotateOffline();
    rmSync(directory.at('parties', 'operator', 'identity.key'));
    const { status, out, err } = await fleet.run(line);
    expect({ status, text: out + err }).toEqual({ status: 0, text: expect.stringContaining('could not compare') });
  });
});
