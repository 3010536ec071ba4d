/**
 * Tests host failures. Each must produce a clear message and exit status, lose no acknowledged data, and clear once its
 * cause is fixed.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { type SpawnOptions } from '@secagg/fixtures/logged-process';
import { type OpenRound } from '@secagg/schema';
import { listen, getPort } from '@secagg/test-support/ports';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { request } from 'undici';
import { CoordinatorFleet } from './support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const NOBODY = 65534;
const asRoot = process.getuid?.() === 0;
/** Drops privileges, because file modes do not apply to root. */
const unprivileged: SpawnOptions = asRoot ? { uid: NOBODY, gid: NOBODY } : {};
const running: TestCoordinator[] = [];

afterEach(async () => {
  await Promise.all(running.splice(0).map((process) => process.kill()));
});

const create = () => new CoordinatorFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
const start = async (
  fleet: CoordinatorFleet,
  options: SpawnOptions = {},
  config: object = {},
  environment: Record<string, string> = {},
): Promise<TestCoordinator> => {
  const started = await TestCoordinator.spawn(fleet, fleet.config(config), environment, options);
  running.push(started);
  return started;
};
/** Starts a process that is expected to fail, and returns its exit status and message. */
const getStartError = (...args: Parameters<typeof start>): Promise<string> =>
  start(...args).then(
    () => 'it has started',
    (error: Error) => error.message,
  );
const stop = async (process: TestCoordinator): Promise<void> => {
  running.splice(running.indexOf(process), 1);
  await process.stop();
};
const database = (fleet: CoordinatorFleet): string => join(fleet.folder, 'data', 'coordinator.db');
const ready = async ({ origin }: TestCoordinator): Promise<number> => {
  const reply = await request(`${origin}/readyz/store`);
  await reply.body.dump();
  return reply.statusCode;
};
/** Runs a statement in a separate process. */
const runOn = (fleet: CoordinatorFleet, statement: string): void => {
  const { status, stderr } = spawnSync(
    process.execPath,
    ['-e', `const d = new (require('node:sqlite').DatabaseSync)(process.argv[1]); ${statement}`, database(fleet)],
    { cwd: __dirname, encoding: 'utf8' },
  );
  if (status !== 0) throw new Error(stderr);
};
/** Holds the database's write lock from another process until the returned function is called. */
const locked = async (fleet: CoordinatorFleet): Promise<() => Promise<unknown>> => {
  const program = `const d = new (require('node:sqlite').DatabaseSync)(process.argv[1], { timeout: 5000 });
    d.exec('BEGIN IMMEDIATE'); console.log('locked'); process.stdin.on('end', () => { d.exec('ROLLBACK'); process.exit(); }).resume();`;
  const child = spawn(process.execPath, ['-e', program, database(fleet)], {
    cwd: __dirname,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(child.stdout, 'data');
  return () => {
    child.stdin.end();
    return once(child, 'exit');
  };
};
const ownedBy = (fleet: CoordinatorFleet, uid: number): void => {
  for (const path of [
    fleet.folder,
    ...readdirSync(fleet.folder, { recursive: true }).map((name) => join(fleet.folder, String(name))),
  ])
    chownSync(path, uid, uid);
};

it('exits with 74 on a full disk, then resumes the round', async () => {
  const fleet = create();
  fleet.planOutage();
  fleet.planError(/disk is full|disk I\/O error/);
  const member = new HttpMember(fleet.view, fleet.routers[0]);
  let coordinator = await start(fleet, { fileBlocks: 1000 });
  const serving = member.serve(() => coordinator.origin);
  try {
    await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
    const open: OpenRound = await coordinator.client.startRound(
      fleet.cluster,
      operatorRequest(fleet, fleet.operator, {
        action: 'start-round',
        cluster: fleet.cluster,
        overrides: { max_participants: 4 },
      }),
    );
    const routers = fleet.routers.slice(0, 4).map((identity) => new HttpRouter(fleet.view, identity));
    const bodies = routers.map((router) => router.build(open, 10));
    await routers[0].send(coordinator.client, open, bodies[0]);

    // Every operator request is written to the journal, so repeating one fills the disk.
    const fill = () =>
      coordinator.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }), {
        timeoutMs: 2000,
      });
    for (
      let i = 0;
      i < 1000 &&
      !(await fill().then(
        () => false,
        () => true,
      ));
    )
      i += 1;
    await routers[1].send(coordinator.client, open, bodies[1]).catch(() => undefined);
    expect(await coordinator.ended()).toEqual({ code: 74, signal: null });
    expect(coordinator.log.some(({ level, exit_code }) => level === 60 && exit_code === 74)).toBe(true);
    running.splice(0);

    coordinator = await start(fleet);
    const held = (await coordinator.client.latestRound(fleet.cluster)) as { contributions?: number } | undefined;
    expect(held?.contributions).toBeGreaterThanOrEqual(1);
    for (const [i, router] of routers.entries()) await router.send(coordinator.client, open, bodies[i]);
    expect(await coordinator.client.roundStatus(fleet.cluster, 1, { waitMs: 30_000 })).toMatchObject({
      phase: 'published',
      contributions: 4,
    });
    for (const router of routers)
      expect((await router.settle(coordinator.client, fleet.cluster, 1)).outcome).toBe('included');
  } finally {
    member.stop();
    await serving;
  }
});

it('responds with 503 while the database is locked, then recovers', async () => {
  const fleet = create();
  fleet.planOutage();
  const member = new HttpMember(fleet.view, fleet.routers[0]);
  const coordinator = await start(fleet, {});
  const serving = member.serve(() => coordinator.origin);
  try {
    await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
    const open: OpenRound = await coordinator.client.startRound(
      fleet.cluster,
      operatorRequest(fleet, fleet.operator, {
        action: 'start-round',
        cluster: fleet.cluster,
        overrides: { max_participants: 3 },
      }),
    );
    const routers = fleet.routers.slice(0, 3).map((identity) => new HttpRouter(fleet.view, identity));
    const bodies = routers.map((router) => router.build(open, 10));
    const unlock = await locked(fleet);
    const sending = routers.slice(0, 2).map((router, i) => router.send(coordinator.client, open, bodies[i]));
    await until(async () => (await ready(coordinator)) === 503);
    const refused = await request(`${coordinator.origin}/v1/clusters/${fleet.cluster}/rounds/1/contributions`, {
      method: 'POST',
      body: Buffer.from(bodies[2]),
    });
    expect([refused.statusCode, refused.headers['retry-after']]).toEqual([503, '1']);
    await refused.body.dump();
    await unlock();
    await Promise.all(sending);
    await routers[2].send(coordinator.client, open, bodies[2]);
    expect(await coordinator.client.roundStatus(fleet.cluster, 1, { waitMs: 30_000 })).toMatchObject({
      phase: 'published',
      contributions: 3,
    });
    expect(await ready(coordinator)).toBe(200);
  } finally {
    member.stop();
    await serving;
  }
});

it('exits with 74 if the disk is unwritable at startup', async () => {
  const fleet = create();
  await stop(await start(fleet));
  expect(await getStartError(fleet, { fileBlocks: 0 })).toMatch(/^exit 74: .*(cannot write to the disk|disk is full)/s);
  expect(await ready(await start(fleet))).toBe(200);
});

it('exits with 74 or 77 if the data directory is unwritable', async () => {
  const fleet = create();
  await stop(await start(fleet));
  const data = join(fleet.folder, 'data');
  fleet.writeConfig({});
  if (asRoot) ownedBy(fleet, NOBODY);
  chmodSync(data, 0o500);
  for (const name of readdirSync(data)) chmodSync(join(data, name), 0o400);
  expect(await getStartError(fleet, unprivileged)).toMatch(/^exit (74|77): /);
  chmodSync(data, 0o700);
  for (const name of readdirSync(data)) chmodSync(join(data, name), 0o600);
  expect(await ready(await start(fleet, unprivileged))).toBe(200);

  const locked = join(fleet.folder, 'locked');
  mkdirSync(locked, { mode: 0o500 });
  if (asRoot) chownSync(locked, NOBODY, NOBODY);
  expect(await getStartError(fleet, unprivileged, { dataDir: join(locked, 'data') })).toMatch(/^exit 77: .*locked/s);
});

it('exits with 65 and leaves an overwritten or truncated file untouched', async () => {
  const fleet = create();
  await stop(await start(fleet));
  // Empty the write-ahead log, which would otherwise repair the file.
  runOn(fleet, 'd.exec("PRAGMA wal_checkpoint(TRUNCATE)")');
  const intact = readFileSync(database(fleet));
  for (const damaged of [Buffer.alloc(intact.length, 0x55), intact.subarray(0, 4096 * 2)]) {
    writeFileSync(database(fleet), damaged);
    expect(await getStartError(fleet)).toMatch(/^exit 65: .*restore a backup/s);
    expect(readFileSync(database(fleet)).equals(damaged)).toBe(true);
  }
  writeFileSync(database(fleet), intact);
  expect(await ready(await start(fleet))).toBe(200);
});

it('exits with 65 if the journal is corrupt', async () => {
  const fleet = create();
  await stop(await start(fleet));
  runOn(fleet, 'd.prepare("INSERT INTO journal (type, body) VALUES (\'fleet-updated\', ?)").run(Buffer.from([0xff]))');
  expect(await getStartError(fleet)).toMatch(/^exit 65: .*coordinator\.db is damaged/s);
});

it('exits with 69 for a busy port, 75 for a locked directory', async () => {
  const fleet = create();
  const squatter = createServer();
  await listen(squatter);
  const port = getPort(squatter);
  expect(await getStartError(fleet, {}, { port })).toMatch(new RegExp(`^exit 69: .*127\\.0\\.0\\.1:${port}`, 's'));
  await new Promise((resolve) => squatter.close(resolve));
  const first = await start(fleet, {}, { port });
  expect(await getStartError(fleet)).toMatch(/^exit 75: /);
  expect(await ready(first)).toBe(200);
});

it('exits with 78 for invalid keys, 77 for exposed files', async () => {
  const fleet = create();
  const [storeKey, other] = [random(32), random(32)];
  fleet.write('store.key', storeKey, 0o600);
  fleet.write('other.key', other, 0o600);
  const sealed = sealIdentityKey(atRest(storeKey, random), fleet.coordinator.secretKey, fleet.coordinator.id);
  fleet.write('sealed.key', sealed, 0o600);
  const keys = { identityKeyFile: 'sealed.key', storeKeyFile: 'store.key' };
  await stop(await start(fleet, {}, keys));
  await stop(
    await start(
      fleet,
      {},
      { identityKeyFile: 'sealed.key' },
      { SECAGG_STORE_KEY: Buffer.from(storeKey).toString('hex') },
    ),
  );
  expect(await getStartError(fleet, {}, { identityKeyFile: 'sealed.key', storeKeyFile: 'other.key' })).toMatch(
    /^exit 78: .*another store key/s,
  );
  expect(await getStartError(fleet, {}, { identityKeyFile: 'sealed.key' })).toMatch(/^exit 78: .*no store key/s);
  chmodSync(join(fleet.folder, 'store.key'), 0o644);
  expect(await getStartError(fleet, {}, keys)).toMatch(/^exit 77: .*chmod 600/s);
  chmodSync(database(fleet), 0o640);
  expect(await getStartError(fleet)).toMatch(/^exit 77: .*coordinator\.db has mode 0640/s);
});
