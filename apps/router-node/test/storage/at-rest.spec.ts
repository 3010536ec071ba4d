/** Tests that secrets and observations are encrypted on disk, and that a wrong store key changes nothing. */
import { randomBytes } from 'node:crypto';
import { chmodSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { toStartupFault } from '@secagg/host/faults';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
const running: TestNode[] = [];

beforeEach(async () => {
  fleet = new NodeFleet({
    preset: 'recommended-exact',
    routers: 1,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

const start = async (overrides: Record<string, string> = {}): Promise<TestNode> => {
  const node = await TestNode.start(fleet.environment('router-0', coordinator.port, overrides));
  running.push(node);
  return node;
};
const startProcess = async (overrides: Record<string, string> = {}): Promise<TestNode> => {
  const node = await TestNode.spawn(fleet.environment('router-0', coordinator.port, overrides));
  running.push(node);
  return node;
};
/** Expects the start to fail with an error that main.ts reports with this exit status and text. */
async function expectFailure(exitCode: number, text: string, overrides: Record<string, string> = {}): Promise<void> {
  const fault = await start(overrides).then(() => undefined, toStartupFault);
  expect([fault?.exitCode, fault?.message]).toEqual([exitCode, expect.stringContaining(text)]);
}
const dataDir = (): string => join(fleet.folder, 'router-0-data');
const storeKeyFile = (): string => join(fleet.folder, 'router-0.store.key');
const identityFile = (): string => join(fleet.folder, 'router-0.key');
/** Returns the raw bytes of every file in the data directory. */
const onDisk = (): Buffer => Buffer.concat(readdirSync(dataDir()).map((name) => readFileSync(join(dataDir(), name))));
/** Returns every row of every table. Files cannot be compared directly, because opening one changes its header. */
const rows = (): unknown[] =>
  ['router.db', 'observations.db', 'committee.db'].map((name) => {
    const db = new DatabaseSync(join(dataDir(), name));
    const tables = (db.prepare("SELECT name FROM sqlite_master WHERE type = 'table'").all() as { name: string }[]).map(
      (table) => table.name,
    );
    const content = tables.map((table) => [table, db.prepare(`SELECT * FROM ${table}`, { returnArrays: true }).all()]);
    db.close();
    return content;
  });

async function sealIdentity(): Promise<void> {
  const storeKey = atRest(new Uint8Array(readFileSync(storeKeyFile())), random);
  const { id, secretKey } = fleet.routers[0];
  writeFileSync(identityFile(), sealIdentityKey(storeKey, secretKey, id), { mode: 0o600 });
}

const secret = { model: 'm1', task: 't1', success: true, latency_s: 1.23456789, requester: 'somebody' };
const NO_STORE_KEY = { SECAGG_STORE_KEY_FILE: '' };

it('seals observations, epoch secrets and the identity key on disk', async () => {
  await sealIdentity();
  const node = await startProcess();
  coordinator.beginPeriod();
  expect(await node.client.postObservations([secret], { idempotencyKey: 'k' })).toMatchObject({ accepted: 1 });
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await node.stop();
  expect(node.log.some(({ msg }) => msg.includes('stored unencrypted'))).toBe(false);

  expect(
    readdirSync(dataDir())
      .filter((name) => name.endsWith('.db'))
      .sort(),
  ).toEqual(['committee.db', 'observations.db', 'router.db']);
  const disk = onDisk();
  for (const clear of ['1.23456789', 'somebody', Buffer.from(fleet.routers[0].secretKey)])
    expect(disk.includes(clear)).toBe(false);
  expect(readFileSync(identityFile()).includes(Buffer.from(fleet.routers[0].secretKey))).toBe(false);
  for (const name of readdirSync(dataDir())) expect(statSync(join(dataDir(), name)).mode & 0o077).toBe(0);

  const again = await start();
  expect(await again.client.postObservations([secret], { idempotencyKey: 'k' })).toMatchObject({ accepted: 1 });
  expect((await again.client.status()).observations.waiting).toBe(1);
  await coordinator.publishRound([again], { minParticipantsPerGroup: 1 });
  await eventually(
    'its settlement',
    async () => (await again.client.signal())?.signal.reward_signals['m1:t1'].total_samples === 1,
  );
});

it('seals existing data once a store key is configured', async () => {
  const open = await start(NO_STORE_KEY);
  await open.client.postObservations([secret], { idempotencyKey: 'k' });
  await open.stop();
  expect(onDisk().includes('1.23456789')).toBe(true);
  expect(open.log.some(({ msg }) => msg.includes('stored unencrypted'))).toBe(true);

  const sealed = await start();
  expect(await sealed.client.postObservations([secret], { idempotencyKey: 'k' })).toMatchObject({ accepted: 1 });
  expect((await sealed.client.status()).observations.waiting).toBe(1);
  await sealed.stop();
  expect(onDisk().includes('1.23456789')).toBe(false);

  await expectFailure(78, 'no store key is configured', NO_STORE_KEY);
});

it('reports a wrong store key and changes nothing', async () => {
  const node = await start();
  await node.client.postObservations([secret]);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await node.stop();
  const before = rows();

  const right = readFileSync(storeKeyFile());
  writeFileSync(storeKeyFile(), randomBytes(32));
  const wrong = await startProcess();
  await wrong.untilEnded();
  expect(wrong.exit).toEqual({ code: 78, signal: null });
  expect(wrong.stderr.join('')).toContain('another store key');
  expect(rows()).toEqual(before);

  const key = right.toString('hex');
  const back = await startProcess({ ...NO_STORE_KEY, SECAGG_STORE_KEY: key });
  expect((await back.client.status()).observations.waiting).toBe(1);
  expect(JSON.stringify(back.log)).not.toContain(key);
  expect(back.log.filter(({ msg }) => msg.includes('SECAGG_STORE_KEY'))).toHaveLength(1);
});

/** Returns all sealed values as they are stored. */
const sealedValues = (): Buffer[] => {
  const read = (name: string, queries: readonly string[]): Buffer[] => {
    const db = new DatabaseSync(join(dataDir(), name));
    const found = queries.flatMap(
      (query) => db.prepare(query, { returnArrays: true }).all() as unknown as [Uint8Array][],
    );
    db.close();
    return found.map(([value]) => Buffer.from(value));
  };
  const observations = [
    'SELECT sealed FROM digest_key',
    'SELECT body FROM observation',
    'SELECT body FROM own_requests',
  ];
  return [
    ...read('committee.db', ['SELECT sealed FROM epoch_secret']),
    ...read('observations.db', observations),
    readFileSync(identityFile()),
  ];
};

it('rotates the store key safely despite repeated crashes', async () => {
  await sealIdentity();
  const before = await start();
  await before.client.postObservations([secret], { idempotencyKey: 'k' });
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await before.stop();
  const old = readFileSync(storeKeyFile());
  const sealedBefore = sealedValues();
  expect(sealedBefore).toHaveLength(5);

  const previous = `${storeKeyFile()}.previous`;
  renameSync(storeKeyFile(), previous);
  writeFileSync(storeKeyFile(), randomBytes(32), { mode: 0o600 });
  for (const point of [
    'in-durable:secrets-sealed-anew',
    'in-durable:observations-sealed',
    'after-durable:observations-sealed',
  ]) {
    const killed = await startProcess({ SECAGG_UNSAFE_CRASH_AT: point });
    await killed.untilEnded();
    expect(killed.exit).toEqual({ code: null, signal: 'SIGKILL' });
  }
  const changed = await start();
  expect(changed.log.some(({ msg }) => msg.includes(`delete ${previous}`))).toBe(true);
  const files = Buffer.concat([onDisk(), readFileSync(identityFile())]);
  expect(sealedBefore.filter((value) => files.includes(value))).toEqual([]);
  expect(await changed.client.postObservations([secret], { idempotencyKey: 'k' })).toMatchObject({ accepted: 1 });
  await changed.stop();
  rmSync(previous);

  const after = await start();
  expect((await after.client.status()).observations.waiting).toBe(1);
  await coordinator.publishRound([after], { minParticipantsPerGroup: 1 });
  await after.stop();

  writeFileSync(storeKeyFile(), old);
  await expectFailure(78, 'SECAGG_IDENTITY_KEY_FILE');
});

it('requires the right store key for a sealed identity key', async () => {
  await sealIdentity();
  writeFileSync(storeKeyFile(), randomBytes(32));
  await expectFailure(78, 'SECAGG_IDENTITY_KEY_FILE');
});

it('fails to start if others can read a key or a database', async () => {
  await (await start()).stop();
  const databases = ['router.db', 'observations.db', 'committee.db'].map((name) => join(dataDir(), name));
  for (const path of [storeKeyFile(), identityFile(), ...databases]) {
    chmodSync(path, 0o640);
    await expectFailure(77, `chmod 600 ${path}`);
    chmodSync(path, 0o600);
  }
  expect((await (await start()).client.status()).id).toBe('router-0');
});
