/** Tests that the data of every release can be read after an upgrade. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { extractRelease, RELEASES } from '@secagg/testbed/last-release';
import { selectVersions } from '@secagg/testbed/versions';
import { eventually } from '@secagg/test-support/wait';
import { type Running } from '../support/services';
import { Fleet } from '../support/fleet';
import { setUpManually, startEpoch } from '../support/manual-setup';

const workspace = join(__dirname, '../..');
const releases = RELEASES.map((release) => ({ release, before: extractRelease(release) }));

const print = (script: string, ...args: string[]): string => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], {
    cwd: workspace,
    env: { PATH: process.env.PATH ?? '' },
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${args.join(' ')}: ${stderr}`);
  return stdout;
};

const environment = { SECAGG_UNSAFE_NO_NOISE: 'true' };

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed, so its data from earlier releases is NOT tested');
afterAll(() => server?.stop());

/**
 * Every node stores the same kinds of data, so one node suffices for most fleets. The oldest and the latest release also
 * run with three nodes, and on PostgreSQL, which has the same migrations. The scheduled tier does so for the others.
 */
const selected = selectVersions(releases);
/** The gate upgrades only the latest release, and the oldest, whose data passes through every migration. */
const upgraded = process.env.TEST_VERSIONS === 'latest' ? [...selected, ...releases.slice(-1)] : releases;
const fleets = [
  ...upgraded.map((release) => ({ ...release, database: 'SQLite', size: selected.includes(release) ? 3 : 1 })),
  ...selected.map((release) => ({ ...release, database: 'PostgreSQL', size: 1 })),
];
/** The database of these releases needs no migration, so their replicas continue to serve during an upgrade. */
const WITH_CURRENT_SCHEMA: readonly string[] = [
  'f8a6cc4a',
  'd7019ca6',
  '6a3c4c12',
  'fa8a1713',
  '6ed3fe02',
  'e66573f6',
  '05eb19e3',
  '9d10cc06',
  'ce6b8ff5',
  '646770a3',
  '8774a3e5',
  '0b262025',
];

describe.each(fleets)('a fleet of $release with $database', ({ release, before, database, size }) => {
  const ids = Array.from({ length: size }, (_, i) => `router-${i}`);
  const fleet = new Fleet(ids);
  let authorization = '';
  afterAll(() => fleet.close());

  const read = async ({ url }: Running, path: string): Promise<unknown> => {
    const answer = await fetch(url + path, { headers: { accept: 'application/json', authorization } });
    const bytes = Buffer.from(await answer.arrayBuffer());
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${bytes.toString()}`);
    // Ignore human-readable text, whose wording may change.
    const reviver = (name: string, value: unknown): unknown => (name === 'protected' ? undefined : value);
    const isJson = answer.headers.get('content-type')?.includes('json');
    return isJson ? JSON.parse(bytes.toString(), reviver) : bytes.toString('hex');
  };
  /** Fetches the historical data that the services report. */
  const seen = async (): Promise<unknown[]> => {
    const { cluster } = fleet;
    const { coordinator } = fleet;
    if (!coordinator) throw new Error('there is no coordinator');
    const ofCluster = `/v1/clusters/${cluster}`;
    const ofRound = (round: number) => ['outcome', 'transcript'].map((each) => `${ofCluster}/rounds/${round}/${each}`);
    const kept = ['/v1/fleet', '/v1/epochs/current', ofCluster + '/rounds', ...ofRound(1), ...ofRound(2)];
    const ofNode = ['/v1/signal', '/v1/history?model=m&task=chat', '/v1/budget/history'];
    return Promise.all([
      ...kept.map((path) => read(coordinator, path)),
      ...ids.flatMap((id) => ofNode.map((path) => read(fleet.node(id), path))),
    ]);
  };
  const start = async (): Promise<void> => {
    await fleet.startCoordinator();
    await Promise.all(ids.map((id) => fleet.startNode(id, environment)));
  };
  /** On PostgreSQL, the new coordinator starts next to the earlier one, as it does in the chart's rolling update. */
  const upgrade = async (): Promise<void> => {
    const earlier = fleet.coordinator as Running;
    await Promise.all(ids.map((id) => fleet.node(id).process.stop()));
    if (database === 'SQLite') await earlier.process.stop();
    fleet.program = undefined;
    await start();
    if (database === 'SQLite') return;
    for (const path of ['/readyz', `/v1/clusters/${fleet.cluster}/rounds/1/transcript`])
      if (WITH_CURRENT_SCHEMA.includes(release)) await expect(read(earlier, path)).resolves.toBeDefined();
      else await expect(read(earlier, path)).rejects.toThrow(`${path}: 503`);
    await earlier.process.stop();
  };
  const playRound = async (round: number): Promise<void> => {
    for (const id of ids) await fleet.observe(id, 10 * round);
    expect(await fleet.runRound()).toBe(round);
  };
  /** A node loads and extends its history in the background, and then recomputes its priors. */
  const waitForHistory = async (rounds: number): Promise<void> => {
    for (const id of ids) {
      await fleet.waitForPriors(id);
      await eventually(`${rounds} rounds in the priors of ${id}`, async () => {
        const found = await fleet.node(id).client.priors({ kind: 'published' });
        return found?.pack.rounds.length === rounds;
      });
    }
  };

  (database === 'PostgreSQL' && !server ? it.skip : it)('keeps its data after an upgrade, and continues', async () => {
    const config = {
      loginsFile: 'logins',
      ...(database === 'PostgreSQL' && { databaseUrl: server?.createDatabase(), dataDir: undefined }),
    };
    fleet.program = before;
    const majority = Math.ceil(size / 2);
    const policy = `--committee ${size} --threshold ${majority} --min-participants ${majority} --assumed-colluders 0`;
    const plan = { minParticipantsPerGroup: majority, maxParticipants: size, privacy: { rho: 'unsafe-none' } };
    await setUpManually(fleet, [...policy.split(' '), '--unsafe-no-noise'], plan);
    fleet.configure({}, config);
    const login = ['login', 'add', 'reader', '--role', 'operator', '--file', 'logins'];
    authorization = `Bearer ${(await fleet.secagg(...login)).token as string}`;
    await start();
    await startEpoch(fleet);
    await playRound(1);
    await playRound(2);
    await waitForHistory(2);
    const stored = await seen();
    writeFileSync(fleet.at('pack.json'), print(before('cli'), 'priors', 'export', fleet.node(ids[0]).url));

    await upgrade();
    await waitForHistory(2);
    expect(await seen()).toMatchObject(stored);
    // The first release computed priors with a model that no later release has, so only its rounds can be verified.
    const recomputed = release !== 'f2396c9b';
    const verify = ['priors', 'verify', 'pack.json', '--authority', 'fleet/authority.pub', '--json'];
    const source = recomputed ? ['--coordinator', fleet.url] : ['--rounds-only'];
    expect(await fleet.secagg(...verify, ...source)).toMatchObject({ recomputed });
    await playRound(3);
    await waitForHistory(3);
    const report = await read(fleet.coordinator as Running, `/v1/clusters/${fleet.cluster}/regressions`);
    expect(report).toMatchObject({ rounds: [1, 2, 3], unavailable_rounds: [] });
    expect(await read(fleet.node(ids[0]), '/v1/regressions')).toEqual(report);
  });
});
