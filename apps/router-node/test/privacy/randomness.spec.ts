/** Checks that each of the node's secrets comes from the platform's generator. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { createStoreKey, systemRandom } from '@secagg/host/identity-file';
import { Database } from '@secagg/journal/sqlite';
import { drawTrial } from '@secagg/priors/internal/trial/draw';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { takeSeat } from '@secagg/protocol/internal/core/member/epochs';
import { prepareContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type PartyId } from '@secagg/schema';
import { encodeAndReport } from '@secagg/schema/internal/layout/signal-report';
import { createPayload } from '@secagg/test-support/mock-gateway';
import { RANDOM_LENGTHS, withSeededPlatform } from '@secagg/test-support/platform-random';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { OwnIdentity } from '../../src/secrets/key-files';
import { drawId, drawUniform } from '../../src/secrets/secret-random';
import { createDraws } from '../../src/store/observations/sample/draws';
import { observationMigrations, OBSERVATIONS_FILE } from '../../src/store/observations/observation-migrations';
import { RankingIds } from '../../src/store/observations/sample/ranking-ids';
import { CallTags } from '../../src/worker/ingest/call-tags';
import { chooseData } from '../../src/worker/rounds/choose-data';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { PairStore } from '../support/pair-store';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';
import { TestNode } from '../support/test-node';

/** Records the arguments of some exports, without changing what they do. */
function mockExports(module: string, ...names: string[]): object {
  const actual = jest.requireActual<Record<string, () => unknown>>(module);
  return { ...actual, ...Object.fromEntries(names.map((name) => [name, jest.fn(actual[name])])) };
}
jest.mock('@secagg/protocol/internal/core/router/contribute', () =>
  mockExports('@secagg/protocol/internal/core/router/contribute', 'prepareContribution'),
);
jest.mock('@secagg/protocol/internal/core/member/epochs', () =>
  mockExports('@secagg/protocol/internal/core/member/epochs', 'takeSeat'),
);
jest.mock('@secagg/schema/internal/layout/signal-report', () =>
  mockExports('@secagg/schema/internal/layout/signal-report', 'encodeAndReport'),
);
jest.mock('@secagg/priors/internal/trial/draw', () => mockExports('@secagg/priors/internal/trial/draw', 'drawTrial'));
beforeEach(() => jest.clearAllMocks());

const folder = useTestFolder();
const key = random(32);

it("returns the platform's bytes at every length", async () => {
  const lengths = [...RANDOM_LENGTHS, 2 ** 22];
  const { result, drawn } = await withSeededPlatform('seed', () => lengths.map(systemRandom));
  expect(result.map(({ length }) => length)).toEqual(lengths);
  expect(Buffer.concat(result).equals(drawn)).toBe(true);
});

function createNextKey(): Uint8Array {
  const id = 'router-0' as PartyId;
  const path = join(folder(), 'identity.key');
  writeFileSync(path, key, { mode: 0o600 });
  const view = { certificates: new Map([[id, { public_key: identityPublicKey(key) }]]) } as unknown as FleetView;
  return new OwnIdentity(id, path, { secretKey: key, sealed: false }, undefined).keyAfter(view);
}

function listStoredNonces(): Uint8Array {
  const { sealing } = createStoreKey(key);
  return Buffer.concat(Array.from({ length: 128 }, () => sealing.seal(key, '').subarray(1, 25)));
}

it.each<[string, () => Uint8Array]>([
  ['the next identity key', createNextKey],
  ['several blocks of nonces for stored secrets', listStoredNonces],
  ['the nonce of a ranking id', () => Buffer.from(new RankingIds(key).create('m', 0, 0), 'base64url').subarray(0, 12)],
  ['the nonce of a call tag', () => Buffer.from(new CallTags(key).create().split('-')[1], 'hex')],
  ['several pools of row draws', () => new Uint8Array(Uint32Array.from({ length: 1024 }, createDraws()).buffer)],
])("uses the platform's bytes for %s", async (_, create) => {
  const { result, drawn } = await withSeededPlatform('seed', create);
  expect(Buffer.from(result)).toEqual(drawn);
});

it("uses the platform's bytes for coins and plain ranking ids", async () => {
  const { result, drawn } = await withSeededPlatform('seed', () => {
    // Use up a whole block, so that the next value starts a new one.
    drawId(8192);
    return { coin: drawUniform(), id: new RankingIds(key).create('m', undefined, 0) };
  });
  const block = drawn.subarray(-8192);
  expect(result.coin * 2 ** 52).toBe(block.readUInt32LE(0) * 2 ** 20 + (block.readUInt32LE(4) >>> 12));
  expect(block.indexOf(Buffer.from(result.id, 'base64url'))).toBe(8);
});

describe('an object that is used repeatedly with the same arguments', () => {
  const { sealing } = createStoreKey(key);
  const rotated = createStoreKey(key, random(32)).sealing;
  const [ids, tags, draw] = [new RankingIds(key), new CallTags(key), createDraws()];

  it.each<[string, () => unknown]>([
    ['the nonce of a stored secret', () => sealing.seal(key, '').subarray(1, 25).join()],
    ['a nonce during a key rotation', () => rotated.seal(key, '').subarray(1, 25).join()],
    ['the nonce of a ranking id', () => ids.create('m', 0, 0).slice(0, 16)],
    ['a plain ranking id', () => ids.create('m', undefined, 0)],
    ['the nonce of a call tag', () => tags.create().split('-')[1]],
    ["a row's draw", draw],
    ['a coin', drawUniform],
  ])('does not repeat %s', async (name, create) => {
    // This many values exhaust every pool of random bytes at least twice.
    const { result } = await withSeededPlatform(name, () => Array.from({ length: 2100 }, create));
    expect(new Set(result).size).toBe(result.length);
  });
});

describe('the store', () => {
  it("uses the platform's bytes for its rows' draws and digest key", async () => {
    const store = new SharingStore(folder(), {}, key);
    const { drawn } = await withSeededPlatform('seed', async () => {
      await store.open();
      await store.report([1, 2, 3].map((i) => createPayload(i)));
      await store.service.close();
    });
    const database = Database.open(join(folder(), OBSERVATIONS_FILE), observationMigrations);
    const draws = Uint32Array.from(database.all('SELECT draw FROM observation ORDER BY id').flat() as number[]);
    const [sealed] = database.get('SELECT sealed FROM digest_key') as Uint8Array[];
    database.close();
    const digestKey = createStoreKey(key).sealing.open(sealed, 'router.db/router-0/digest-key');
    expect(draws).toHaveLength(3);
    expect([drawn.includes(Buffer.from(draws.buffer)), drawn.includes(Buffer.from(digestKey))]).toEqual([true, true]);
  });

  it('draws the seeds and noise of a contribution from systemRandom', async () => {
    const store = SharingStore.withPairs(folder());
    await store.open();
    await store.runRound().finally(() => store.service.close());
    expect(jest.mocked(prepareContribution).mock.lastCall).toContain(systemRandom);
  });

  it.each([undefined, 0])('rounds signals with systemRandom (start of the period: %p)', (startMs) => {
    const store = new PairStore(folder(), { pair: 10, node: 10, capacity: 10, startMs });
    store.tables.localSignal.add({ pairs: { 'a:general': { requests: 30, samples: 30 } }, bounds: {}, endMs: 1 });
    const config = { ...store.config, layout: { ...store.config.layout, input: undefined } };
    chooseData(store.tables, { config }, { requestsPerRequester: 1, maxRequests: 10, nowMs: 0 });
    store.tables.close();
    expect(jest.mocked(encodeAndReport).mock.lastCall).toContain(systemRandom);
  });
});

it('gives the secret sources to the committee member and the trial', async () => {
  const fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  const coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const node = await TestNode.start(fleet.environment('router-0', coordinator.port));
  try {
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await node.service.rank({ task: 'general', candidates: ['a', 'b'] });
    expect(jest.mocked(takeSeat).mock.lastCall).toContain(systemRandom);
    expect(jest.mocked(drawTrial).mock.lastCall).toContain(drawUniform);
  } finally {
    await node.stop();
    await coordinator.close();
    fleet.remove();
  }
});
