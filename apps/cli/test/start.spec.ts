/** Follows one node from `secagg start` into a fleet, with real processes. */
import { execFile } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { RouterNodeClient } from '@secagg/client';
import { freePort } from '@secagg/sandbox/ports';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/sandbox/wait';
import { json, secagg } from './support/secagg';

jest.setTimeout(180_000);

const CLI = resolve(__dirname, '../../../dist/tools/cli/main.js');
const cwd = mkdtempSync(join(tmpdir(), 'secagg-start-'));
const directory = join(cwd, 'secagg-node');
const configFile = join(directory, 'router-node.json');
const fleet = ['--dir', join(cwd, 'authority')];
const services: ServiceProcess[] = [];
let node: ServiceProcess;
let client: RouterNodeClient;
let coordinatorUrl: string;

const run = async (...args: string[]) => (await promisify(execFile)(process.execPath, [CLI, ...args], { cwd })).stdout;
const readSettings = () => JSON.parse(readFileSync(configFile, 'utf8')) as Record<string, unknown>;
const readFiles = () =>
  readdirSync(directory).flatMap((name) => (name === 'data' ? [] : [[name, readFileSync(join(directory, name))]]));

async function startService(args: string[], environment = {}): Promise<ServiceProcess> {
  const service = new ServiceProcess({
    name: args[0],
    script: CLI,
    wrap: (run) => [...run, ...args],
    cwd,
    environment,
  });
  services.push(service);
  await service.url;
  return service;
}

async function invite(name: string): Promise<string> {
  const { invitations } = (await json('routers', 'invite', name, ...fleet)) as { invitations: { join: string }[] };
  return invitations[0].join.split(' ').at(-1) as string;
}

const request = { task: 'code', candidates: ['poor', 'good'], default_model: 'poor' };
const untilLearned = () => eventually('the better model', async () => (await client.rank(request)).best === 'good');

/** Edits the configuration for the duration of a check. */
async function withSettings(changes: object, check: () => Promise<void>): Promise<void> {
  const before = readFileSync(configFile);
  writeFileSync(configFile, JSON.stringify({ ...readSettings(), ...changes }));
  await check().finally(() => writeFileSync(configFile, before));
}

beforeAll(async () => {
  // Many projects have a directory with the same name as the node's data directory.
  mkdirSync(join(cwd, 'data'));
  const port = String(await freePort());
  node = await startService(['start', '--port', port]);
  rmSync(join(cwd, 'data'), { recursive: true });
  client = new RouterNodeClient({ url: `http://127.0.0.1:${port}` });
  coordinatorUrl = `http://127.0.0.1:${await freePort()}`;
  const init = `fleet init f --cluster eu --coordinator ${coordinatorUrl} --models good,poor --sampled --every-s 7200`;
  const { coordinator } = await json(...init.split(' '), ...fleet);
  await startService(['coordinator'], { SECAGG_CONFIG: coordinator });
});
afterAll(async () => {
  await client.close();
  await Promise.all(services.map((service) => service.stop()));
  rmSync(cwd, { recursive: true, force: true });
});

describe('a standalone node', () => {
  it('is healthy and has nothing to do', async () => {
    expect(await client.status()).toMatchObject({ standalone: true, fleet: null, not_ready: [], warnings: [] });
    expect(await run('status')).toMatch(/^node standalone: well\n/);
    expect(await run('doctor')).toContain('the service is running');
  });

  it('detects tasks without a catalogue', async () => {
    const content = 'Write a Python function that reverses a linked list:\n```python\ndef reverse(head):\n```';
    const answer = await client.rank({ candidates: ['good', 'poor'], messages: [{ role: 'user', content }] });
    expect(answer).toMatchObject({ task: 'code_generation', task_origin: 'found' });
  });

  it('learns from its own scores', async () => {
    const rows = (model: string, quality: number) =>
      Array.from({ length: 50 }, () => ({ model, task: 'code', success: true, latency_s: 1, quality }));
    await client.postObservations([...rows('good', 0.9), ...rows('poor', 0.2)]);
    await untilLearned();
  });

  it('retains its port if it is started twice', async () => {
    const before = readFiles();
    await expect(run('start', '--port', String(await freePort()))).rejects.toThrow('is already running');
    expect(readFiles()).toEqual(before);
  });

  it('does not join a fleet with an id that it cannot change', () =>
    withSettings({ id: 'mine' }, async () => {
      const { err } = await secagg('join', coordinatorUrl, await invite('other'), '--dir', directory);
      expect(err).toContain('has the id mine');
    }));

  it("rejects a fleet's documents", async () => {
    const { status } = await secagg('fleet', 'publish', await node.url, ...fleet);
    expect(status).not.toBe(0);
    expect((await client.status()).fleet).toBeNull();
  });

  it('stays unchanged if the coordinator rejects its invitation', async () => {
    const invitation = await invite('used');
    await json('join', coordinatorUrl, invitation, '--dir', join(cwd, 'used'));
    const before = readFiles();
    await expect(run('join', coordinatorUrl, invitation, '--dir', directory)).rejects.toThrow('duplicate');
    expect(readFiles()).toEqual(before);
  });
});

describe('when the configuration was edited by hand', () => {
  it('reads it for status in the same way as the node', async () => {
    writeFileSync(join(cwd, 'token'), 'a-token-of-some-length');
    chmodSync(join(cwd, 'token'), 0o640);
    await withSettings({ host: 'localhost', tokenFile: '../token', groupAccess: 'true' }, async () =>
      expect(await run('status')).toContain('http://localhost:'),
    );
  });

  it('rejects a file that is not a JSON object', async () => {
    const other = join(cwd, 'broken');
    mkdirSync(other);
    writeFileSync(join(other, 'router-node.json'), '[]');
    const { err } = await secagg('join', coordinatorUrl, await invite('broken'), '--dir', other);
    expect(err).toContain('must hold a JSON object');
  });
});

describe('when the node joins a fleet', () => {
  it('retains its settings and what it has learned', async () => {
    renameSync(join(directory, 'store.key'), join(cwd, 'moved.key'));
    const edits = { scoredShare: 0.1, maxCostRatio: null, storeKeyFile: '../moved.key' };
    writeFileSync(configFile, JSON.stringify({ ...readSettings(), ...edits }));
    const standalone = readFileSync(configFile);
    const invitation = await invite('team-a');
    expect(await run('join', coordinatorUrl, invitation)).toContain('"spending_ceiling": "none;');
    // Simulate a crash after the key was sealed for the new id.
    writeFileSync(configFile, standalone);
    await run('join', coordinatorUrl, invitation);
    await json('routers', 'approve', 'team-a', ...fleet);
    await node.stop();
    node = await startService(['start']);

    expect(readSettings()).toMatchObject({ id: 'team-a', scoredShare: 0.1, fleetAdvice: 'verify' });
    await untilLearned();
    await eventually('the certificate', async () => (await client.status()).certificate !== null);
    expect(await client.status()).not.toHaveProperty('standalone');
  });
});

it('writes the interval of --every-s into the plan', () => {
  const { clusters } = JSON.parse(readFileSync(join(fleet[1], 'parties/coordinator/coordinator.json'), 'utf8')) as {
    clusters: { trigger: object }[];
  };
  expect(clusters[0].trigger).toEqual({ kind: 'interval', everyMs: 7_200_000, sampledEveryMs: 7_200_000 });
});

it.each([
  [3600, [expect.stringContaining('only 158 rounds in 30 days')]],
  [21_600, []],
])('warns only if the budget cannot pay for a round every %i s', async (seconds, expected) => {
  const init = `fleet init g --cluster eu --coordinator ${coordinatorUrl} --models m --dry-run --every-s ${seconds}`;
  expect((await json(...init.split(' '))).warnings ?? []).toEqual(expected);
});

it('prints invitations as commands on a terminal', async () => {
  const { isTTY } = process.stdout;
  process.stdout.isTTY = true;
  const { out } = await secagg('routers', 'invite', 'b', ...fleet).finally(() => (process.stdout.isTTY = isTTY));
  expect(out).toMatch(/^npx secagg join http:\S+ \S+ --start$/m);
});
