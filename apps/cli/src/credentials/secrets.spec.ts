/** Checks that the commands draw their secrets from the platform's generator, and wipe the keys that they load. */
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { type PartyId, SecaggError } from '@secagg/schema';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { isWiped } from '@secagg/test-support/memory';
import { withSeededPlatform } from '@secagg/test-support/platform-random';
import { random } from '@secagg/test-support/random';
import { findTarget } from '../../test/support/find-target';
import { json } from '../../test/support/secagg';
import { checkAuthority } from '../fleet-directory/authority-key';
import { FleetDirectory } from '../fleet-directory/fleet-directory';
import { lend, renewStatement } from '../authority/signing/online-key';
import { signRequest } from '../authority/signing/operator';
import { readSecret, writeSecret } from '../base/files';
import { locateOwnInvitation, readInvitationFile } from '../invitation-format/invitation-file';
import { createMonitorToken } from '../node/monitor-token';
import { partyKey } from '../node/party-key';
import { withCoordinator } from '../requests/clients';
import { createIdentity, createNextIdentity, rotateStoreKey, sealIdentity, showIdentity } from './identity-keys';
import { checkOldKeyUnused } from './key-promotion';
import { addLogin } from './logins';

/** The keys that the commands have generated, read or decrypted. */
let mockKeys: Uint8Array[] = [];

function mockKeySources(module: string, ...names: string[]): object {
  const actual = jest.requireActual(module);
  const record =
    (name: string) =>
    (...args: unknown[]) => {
      const result = actual[name](...args);
      mockKeys.push(...[result, result?.secretKey, result?.nextKey, result?.bytes].filter((key) => key?.length === 32));
      return result;
    };
  return { ...actual, ...Object.fromEntries(names.map((name) => [name, record(name)])) };
}
jest.mock('@secagg/crypto/internal/identity', () =>
  mockKeySources('@secagg/crypto/internal/identity', 'generateIdentityKey'),
);
jest.mock('@secagg/crypto/internal/at-rest', () =>
  mockKeySources('@secagg/crypto/internal/at-rest', 'openIdentityKey'),
);
jest.mock('@secagg/host/identity-file', () =>
  mockKeySources('@secagg/host/identity-file', 'readStoreKey', 'takeStoreKey', 'readIdentityFile'),
);
// A spec can spy only on the exports of a mock.
jest.mock('@secagg/host/limited-read', () => mockKeySources('@secagg/host/limited-read'));
jest.mock('../base/files', () => mockKeySources('../base/files', 'readSecret'));

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const original = join(root, 'fleet');
const INIT = 'fleet init acme --dev --owners several --nodes a,b,c,d,e,f --models small,large';
/** No test sends a request to this address. */
const coordinator = 'http://coordinator.invalid';
let drawnByInit: Buffer;
let directory: FleetDirectory;
let operator: string;
let file: string;
let sealing: { id: string; storeKey: string };

beforeAll(async () => {
  ({ drawn: drawnByInit } = await withSeededPlatform('init', () => json(...INIT.split(' '), '--dir', original)));
  jest.spyOn(CoordinatorClient.prototype, 'fleet').mockRejectedValue(new SecaggError('unavailable', 'offline'));
});
beforeEach(() => {
  directory = new FleetDirectory(mkdtempSync(join(root, 'copy-')));
  cpSync(original, directory.path, { recursive: true });
  const { id } = directory.onRoster().find(({ roles }) => roles.includes('operator'))!;
  operator = directory.at('parties', id);
  file = join(operator, 'identity.key');
  sealing = { id, storeKey: join(operator, 'store.key') };
  writeSecret(sealing.storeKey, random(32));
  jest.replaceProperty(process, 'env', { ...process.env, SECAGG_STORE_KEY_FILE: sealing.storeKey });
});
afterAll(() => rmSync(root, { recursive: true }));

const readInvitation = () => [...readInvitationFile(locateOwnInvitation(original, 'a')).values()][0];

describe("the platform's generator", () => {
  it("supplies a new fleet's keys and invitations", () => {
    const names = readdirSync(original, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.key'));
    expect(names).toContain('authority.key');
    expect(names.filter((name) => !drawnByInit.includes(Buffer.from(readSecret(join(original, name)))))).toEqual([]);
    expect(drawnByInit.includes(Buffer.from(readInvitation().secret))).toBe(true);
  });

  it.each<[string, () => Promise<Uint8Array[]>]>([
    ['an identity key', async () => [readSecret(createIdentity(directory.at('new.key'), {}).file)]],
    ['a rotated store key', async () => [readSecret(rotateStoreKey(sealing.storeKey).file)]],
    [
      "a node's keys",
      async () => [await partyKey(directory.path, 'a' as PartyId), readSecret(directory.at('store.key'))],
    ],
    [
      "a login's token",
      async () => [Buffer.from((await addLogin(directory.at('logins'), 'ann', 'operator')).token, 'base64url')],
    ],
    [
      "a request's nonce",
      async () => [operatorRequestMessage.decode((await signRequest(operator, { action: 'reload' })).body).nonce],
    ],
    [
      "a monitor's token",
      async () => {
        createMonitorToken(directory.path, { monitorTokenFile: 'monitor.key' });
        return [readSecret(directory.at('monitor.key'))];
      },
    ],
    [
      'an online key',
      async () => {
        lend(directory, { days: 1 });
        return [readSecret(directory.at('freshness.key'))];
      },
    ],
    [
      "the authority's next key",
      async () => {
        directory.handOver();
        return [directory.authority().secretKey];
      },
    ],
  ])('supplies %s', async (_, create) => {
    const { result, drawn } = await withSeededPlatform('seed', create);
    expect(result.filter((secret) => !drawn.includes(Buffer.from(secret)))).toEqual([]);
  });
});

it("draws a new nonce for each of an operator's requests", async () => {
  const drawNonce = async () =>
    operatorRequestMessage.decode((await signRequest(operator, { action: 'reload' })).body).nonce;
  expect(await drawNonce()).not.toEqual(await drawNonce());
});

describe('no loaded key remains', () => {
  beforeEach(async () => {
    await createNextIdentity(file, { target: findTarget() });
    lend(directory, { days: 1 });
    mockKeys = [];
  });
  const read = (credentials: Parameters<typeof withCoordinator>[1]) =>
    withCoordinator(coordinator, credentials, async () => undefined);

  it.each<[string, () => unknown]>([
    ['creating an identity', () => createIdentity(directory.at('new.key'), sealing)],
    ['sealing an identity', () => sealIdentity(file, sealing)],
    ['showing an identity', () => showIdentity(file, {})],
    ['rotating a store key', () => rotateStoreKey(sealing.storeKey)],
    ["signing an operator's request", () => signRequest(operator, { action: 'reload' })],
    ["checking the maintainer's key", () => checkAuthority(directory)],
    ['signing with the online key', () => renewStatement(directory)],
    ["reading with the fleet's keys", () => read({ directory })],
    ["reading with a joining node's keys", () => read({ node: operator, invitation: readInvitation() })],
    [
      'checking a rotation',
      () => {
        const keys = { secretKey: readSecret(file), nextKey: readSecret(`${file}.next`) };
        return expect(checkOldKeyUnused(file, keys, { target: findTarget(), coordinator })).rejects.toThrow('offline');
      },
    ],
    [
      'a rotation that fails before its check',
      () => {
        const options = { ...sealing, id: 'NOT AN ID', coordinator, target: findTarget() };
        return expect(createNextIdentity(file, options)).rejects.toThrow();
      },
    ],
  ])('after %s', async (_, run) => {
    await run();
    expect(new Set(mockKeys.map(isWiped))).toEqual(new Set([true]));
  });
});

it('wipes a new online key after it has written the file', () => {
  lend(directory, { days: 1 });
  expect(isWiped(mockKeys.at(-1)!)).toBe(true);
});

it("wipes the copy of the next key's file that a rotation compares", async () => {
  await createNextIdentity(file, { target: findTarget() });
  const read = jest.spyOn(jest.requireMock('@secagg/host/limited-read'), 'readLimitedFile');
  await expect(createNextIdentity(file, { target: findTarget(), coordinator })).rejects.toThrow('offline');
  const { calls, results } = read.mock;
  read.mockRestore();
  expect(isWiped(results[calls.findIndex(([path]) => path === `${file}.next`)].value)).toBe(true);
});
