/** Checks that the stores bind each encrypted value to its place, and wipe what they decrypt. */
import { join } from 'node:path';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createStoreKey } from '@secagg/host/identity-file';
import { Database } from '@secagg/journal/sqlite';
import { type PartyId } from '@secagg/schema';
import { isWiped } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { useTestFolder } from '../../test/support/test-directory';
import { CallTags } from '../worker/ingest/call-tags';
import { type ObservationSettings } from '../worker/messages';
import { openObservationStore } from '../worker/observation-store';
import { openCommitteeStore } from './committee/committee-store';
import { observationMigrations } from './observations/observation-migrations';
import { RankingIds } from './observations/sample/ranking-ids';
import { requesterHash } from './observations/rows/requester-hash';
import { openRowSeal } from './observations/rows/row-seal';

const folder = useTestFolder();
const id = 'router-0' as PartyId;
const [key, otherKey] = [random(32), random(32)];

function spyOnStoreKey() {
  const storeKey = createStoreKey(key);
  return { storeKey, seal: jest.spyOn(storeKey.sealing, 'seal').mock, open: jest.spyOn(storeKey.sealing, 'open').mock };
}

describe("an epoch's secrets", () => {
  function storeAndLoad() {
    const spies = spyOnStoreKey();
    const store = openCommitteeStore({ id, dataDir: folder() }, otherKey, spies.storeKey, () => undefined);
    const secrets = { kemSecret: random(32), voteSecret: random(32) };
    store.secrets.put(7, secrets);
    expect(store.secrets.all().get(7)).toEqual(secrets);
    store.close();
    return spies;
  }

  it('leave neither their encoding nor their ciphertext in memory', () => {
    const { seal, open } = storeAndLoad();
    const arrays = [seal, open].flatMap(({ calls, results }) => [calls[0][0], results[0].value]);
    expect(arrays.map(isWiped)).toEqual([true, true, true, true]);
  });

  it('are bound to their owner and epoch', () => {
    expect(storeAndLoad().seal.calls[0][1]).toBe('epoch-secrets/router-0/7');
  });
});

function openSeal(router: string, storeKey = createStoreKey(key)) {
  const database = Database.open(join(folder(), `${router}.db`), observationMigrations);
  try {
    return openRowSeal(database, { storeKey, router, random });
  } finally {
    database.close();
  }
}

describe('a row', () => {
  it('leaves no plaintext bytes in memory', () => {
    const { storeKey, seal, open } = spyOnStoreKey();
    const rows = openSeal(id, storeKey);
    expect(rows.open(rows.seal('text', 'observation', 1), 'observation', 1)).toBe('text');
    expect([seal.calls.at(-1)![0], open.results[0].value].map(isWiped)).toEqual([true, true]);
  });

  it.each([
    ['router', 'router-1', 'observation', 1],
    ['table', id, 'local_signal', 1],
    ['id', id, 'observation', 2],
  ] as const)('does not decrypt with another %s', (_, router, table, row) => {
    const sealed = openSeal(id).seal('text', 'observation', 1);
    expect(() => openSeal(router).open(sealed, table, row)).toThrow('cannot decrypt');
  });
});

it('wipes the digest key that it decrypts to detect a rotation', () => {
  openSeal(id);
  const { storeKey: previous, open } = spyOnStoreKey();
  openSeal(id, { ...createStoreKey(otherKey, key), previous });
  expect(isWiped(open.results[0].value)).toBe(true);
});

it("wipes the worker's store keys once it no longer needs them", async () => {
  const keys = { storeKey: random(32), previousStoreKey: random(32) };
  const config = { dataDir: folder(), foundTasks: [] } as unknown as ObservationSettings;
  const store = await openObservationStore(
    { config, identity: { id, secretKey: key }, aliases: NO_ALIASES, ...keys },
    () => ({}),
  );
  const whileOpen = Object.values(keys).map(isWiped);
  await store.close();
  expect([whileOpen, isWiped(keys.storeKey)]).toEqual([[false, true], true]);
});

it('binds a ranking id to its node, model and every byte', () => {
  const ids = new RankingIds(key);
  const genuine = ids.create('model', 0.5, 1);
  expect(ids.read(genuine, 'model')).toBeDefined();
  expect([ids.read(genuine, 'other'), new RankingIds(otherKey).read(genuine, 'model')]).toEqual([undefined, undefined]);
  const bytes = Buffer.from(genuine, 'base64url');
  const altered = [...bytes].map((byte, i) => Buffer.from(bytes.with(i, byte ^ 1)).toString('base64url'));
  expect(altered.filter((text) => ids.read(text, 'model'))).toEqual([]);
});

it('binds a call tag to its node and every character', () => {
  const tags = new CallTags(key);
  const genuine = tags.create();
  const altered = [...genuine].map((character, i, all) => all.with(i, character === '0' ? '1' : '0').join(''));
  expect([genuine, new CallTags(otherKey).create(), ...altered].filter(tags.isTagged)).toEqual([genuine]);
});

it("binds a requester's hash to the node and the requester", () => {
  expect(new Set([requesterHash(key)('a'), requesterHash(key)('b'), requesterHash(otherKey)('a')]).size).toBe(3);
});
