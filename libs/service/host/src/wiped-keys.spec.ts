import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { type PartyId } from '@secagg/schema';
import { isWiped, traceMemory } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { createStoreKey, endStoreKeyChange, wipeStoreKey } from './identity-file';

const directory = mkdtempSync(join(tmpdir(), 'secagg-host-'));
afterAll(() => rmSync(directory, { recursive: true }));

it('wipes both keys of a store key in rotation', () => {
  const [current, previous] = [random(32), random(32)];
  wipeStoreKey(createStoreKey(current, previous));
  expect([current, previous].map(isWiped)).toEqual([true, true]);
});

it('wipes the previous key and the resealed identity after a rotation', () => {
  const [seed, previous] = [random(32), random(32)];
  const files = { id: 'node' as PartyId, identityKeyFile: join(directory, 'identity.key'), storeKeyFile: 'store.key' };
  writeFileSync(files.identityKeyFile, sealIdentityKey(createStoreKey(previous).sealing, seed, files.id));
  const trace = traceMemory(() => endStoreKeyChange(createStoreKey(random(32), previous), files, () => undefined));
  expect([trace.findCopies(seed), isWiped(previous)]).toEqual([[], true]);
});
