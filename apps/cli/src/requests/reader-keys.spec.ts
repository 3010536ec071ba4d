import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { verifyReader } from '@secagg/protocol/internal/core/coordinator/readers';
import { emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { json } from '../../test/support/secagg';
import { FleetDirectory } from '../fleet-directory/fleet-directory';
import { findReaderKeys } from './reader-keys';

const root = mkdtempSync(join(tmpdir(), 'secagg-reader-keys-'));
afterAll(() => rmSync(root, { recursive: true }));

describe('after a hand-over', () => {
  const directory = new FleetDirectory(join(root, 'fleet'));
  const readState = () => emptyCoordinator(verifyFleet(directory.publicKey(), directory.documents()));

  it("lets the operator read, whichever authority's key the coordinator knows", async () => {
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dir', directory.path);
    await json('fleet', 'issue', 'alice', '--roles', 'operator', '--dir', directory.path);
    await json('fleet', 'roster', '--dir', directory.path);
    const before = readState();
    await json('fleet', 'hand-over', '--out', join(root, 'signed.json'), '--dir', directory.path);
    await json('fleet', 'renew', 'alice', '--no-publish', '--dir', directory.path);
    const listRights = () => {
      const header = signRead(findReaderKeys({ directory }).keys!, '/v1/fleet', Date.now());
      return [before, readState()].map((state) => verifyReader(state, header, '/v1/fleet', Date.now())?.reads);
    };
    expect(listRights()).toEqual(['everything', 'everything']);
    rmSync(directory.at('authority.key'));
    expect(listRights()).toEqual(['everything', 'everything']);
  });
});
