/** Checks commands that run between a hand-over and its publication. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type PartyId, SecaggError } from '@secagg/schema';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { json, secagg } from './support/secagg';

const INIT = 'fleet init acme --owners several --nodes a,b,c,d,e,f --models m --coordinator https://secagg.example';
const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const original = new FleetDirectory(join(root, 'fleet'));
const SIGNED = join(root, 'signed.json');
const DOCUMENTS = ['policy.cbor', 'roster.cbor', 'freshness.cbor'];
let authority: FleetDirectory;
let published: FleetView;
let isDown: boolean;

const run = (line: string, { path }: FleetDirectory, ...paths: string[]) =>
  secagg(...line.split(' '), ...paths, '--dir', path);

function copyOriginal(): FleetDirectory {
  const path = mkdtempSync(join(root, 'copy-'));
  cpSync(original.path, path, { recursive: true });
  return new FleetDirectory(path);
}

beforeAll(async () => {
  for (const line of [INIT, 'fleet issue lima --roles router', 'fleet roster'])
    await json(...line.split(' '), '--dir', original.path);
});
beforeEach(() => {
  authority = copyOriginal();
  published = verifyFleet(original.publicKey(), original.documents());
  isDown = false;
  const handlers = {
    fleet: () => published.documents,
    putFleet: (documents: FleetDocuments) => {
      updateFleet(published, documents);
      published = verifyFleet(published.authorityKey, documents);
    },
    putFreshness: () => undefined,
    overview: () => ({ due: [] }),
  };
  for (const [name, handle] of Object.entries(handlers))
    jest.spyOn(CoordinatorClient.prototype, name as 'putFleet').mockImplementation(async (documents) => {
      if (isDown) throw new SecaggError('unavailable', 'the coordinator is down');
      return handle(documents) as undefined;
    });
});
afterEach(() => void jest.restoreAllMocks());
afterAll(() => rmSync(root, { recursive: true }));

describe('when a party is revoked after the signed file was written', () => {
  async function expectFileRejected(online: FleetDirectory): Promise<void> {
    isDown = false;
    const { status, err } = await run('fleet publish --signed', online, SIGNED);
    expect({ status, err }).toEqual({ status: 1, err: expect.stringContaining('without --signed') });
    expect(await run('fleet publish', online)).toMatchObject({ status: 0 });
    expect(published.authorityKey).toEqual(authority.publicKey());
    expect([...published.revoked]).toContain(published.certificates.get('lima' as PartyId)?.serial);
  }

  beforeEach(async () => {
    isDown = true;
    await run('fleet hand-over --out', authority, SIGNED);
  });

  it("retains the revocation in the authority's directory", async () => {
    await run('routers revoke lima', authority);
    await expectFileRejected(authority);
  });

  it('retains the revocation in an online copy', async () => {
    const online = copyOriginal();
    rmSync(online.at('authority.key'));
    await run('fleet roster --revoke lima', authority);
    for (const name of DOCUMENTS) cpSync(authority.at(name), online.at(name));
    await expectFileRejected(online);
  });
});

describe('when a hand-over was interrupted before it signed the policy', () => {
  it('can be repeated after another command has signed a roster', async () => {
    await run('fleet hand-over --out', authority, SIGNED);
    for (const name of DOCUMENTS) cpSync(original.at(name), authority.at(name));
    await run('fleet renew lima', authority);
    expect(await run('fleet hand-over', authority)).toMatchObject({ status: 0, err: '' });
    expect(published.authorityKey).toEqual(authority.publicKey());
  });
});
