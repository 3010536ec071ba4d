import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { readIdentityFile } from '@secagg/host/identity-file';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type PartyId } from '@secagg/schema';
import { useTestFolder } from '../../test/support/test-directory';
import { OwnIdentity } from './key-files';

const directory = useTestFolder();
const id = 'router-0' as PartyId;
const storeKey = atRest(randomBytes(32), randomBytes);

/** Builds a roster that lists this key for the router. */
const rosterWith = (secretKey: Uint8Array) =>
  ({ certificates: new Map([[id, { public_key: identityPublicKey(secretKey) }]]) }) as unknown as FleetView;

it.each([true, false])('generates the next key once and promotes it when certified (sealed: %p)', (isSealed) => {
  const path = join(directory(), 'identity.key');
  const first = new Uint8Array(randomBytes(32));
  writeFileSync(path, isSealed ? sealIdentityKey(storeKey, first, id) : first, { mode: 0o600 });
  const read = () => readIdentityFile('I', path, id, storeKey);
  const start = () => new OwnIdentity(id, path, read(), storeKey);

  const second = start().keyAfter(rosterWith(first)).slice();
  expect(read()).toEqual({ secretKey: first, nextKey: second, sealed: isSealed });
  const identity = start();
  expect(identity.keyAfter(rosterWith(first))).toEqual(second);

  const third = identity.keyAfter(rosterWith(second)).slice();
  expect(third).not.toEqual(second);
  expect(identity).toMatchObject({ secretKey: second, nextKey: third });
  expect(read()).toEqual({ secretKey: second, nextKey: third, sealed: isSealed });
});

describe('when a command changes the files of a running node', () => {
  const [first, second, third] = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte));

  /** Returns a node that has the first two keys in memory, and these two keys in its files. */
  function changeFiles(secretKey: Uint8Array, nextKey: Uint8Array) {
    const path = join(directory(), 'identity.key');
    writeFileSync(path, secretKey, { mode: 0o600 });
    writeFileSync(`${path}.next`, nextKey, { mode: 0o600 });
    const identity = new OwnIdentity(id, path, { secretKey: first, nextKey: second, sealed: false }, undefined);
    return { identity, read: () => readIdentityFile('I', path, id, undefined) };
  }

  it('does not promote an uncertified key over the certified one', () => {
    const { identity, read } = changeFiles(second, third);
    expect(identity.keyAfter(rosterWith(second))).toEqual(third);
    expect(read()).toMatchObject({ secretKey: second, nextKey: third });
  });

  it('keeps its key and changes no file if they lack it', () => {
    const { identity, read } = changeFiles(first, third);
    expect(identity.keyAfter(rosterWith(second))).toEqual(second);
    expect(read()).toMatchObject({ secretKey: first, nextKey: third });
  });
});

it("throws the file system's error if the next key is unwritable", () => {
  const identity = new OwnIdentity(
    id,
    join(directory(), 'missing', 'identity.key'),
    { secretKey: randomBytes(32), sealed: false },
    undefined,
  );
  expect(() => identity.keyAfter(rosterWith(randomBytes(32)))).toThrow(expect.objectContaining({ code: 'ENOENT' }));
});
