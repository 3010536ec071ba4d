/** Follows one node from `secagg start` into a fleet, with real processes. */
import { execFile } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { RouterNodeClient } from '@secagg/client';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { invitationText, parseInvitation } from '@secagg/protocol/internal/core/fleet/enrolment';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { invitationMessage } from '@secagg/schema/internal/messages/fleet';
import { fetchWithToken, findNodeToken } from '@secagg/testbed/node-token';
import { json, onTerminal, secagg } from '../../apps/cli/test/support/secagg';

jest.setTimeout(180_000);

const CLI = findShippedProgram('cli');
const cwd = mkdtempSync(join(tmpdir(), 'secagg-start-'));
const directory = join(cwd, 'secagg-node');
const configFile = join(directory, 'router-node.json');
const tokenFile = join(directory, 'token.key');
const fleet = ['--dir', join(cwd, 'authority')];
const launcher = new Launcher();
let node: ServiceProcess;
let client: RouterNodeClient;
let coordinatorUrl: string;

const runIn = async (cwd: string, ...args: string[]) =>
  (await promisify(execFile)(process.execPath, [CLI, ...args], { cwd })).stdout;
const run = (...args: string[]) => runIn(cwd, ...args);
const readSettings = () => JSON.parse(readFileSync(configFile, 'utf8')) as Record<string, unknown>;
const readFiles = () =>
  readdirSync(directory).flatMap((name) => (name === 'data' ? [] : [[name, readFileSync(join(directory, name))]]));

async function startService(args: string[], environment = {}): Promise<ServiceProcess> {
  const service = launcher.spawn({
    name: args[0],
    script: CLI,
    args,
    cwd,
    environment,
  });
  await service.url;
  return service;
}

async function invite(name: string): Promise<string> {
  const { invitations } = (await json('routers', 'invite', name, ...fleet)) as { invitations: { join: string }[] };
  expect(invitations[0].join).toMatch(/^secagg join \S+ secagg1-/);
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
  client = new RouterNodeClient({ url: `http://127.0.0.1:${port}`, token: findNodeToken(directory) });
  coordinatorUrl = `http://127.0.0.1:${await freePort()}`;
  const init = `fleet init f --cluster eu --coordinator ${coordinatorUrl} --models good,poor --every-s 7200 --readers anyone`;
  const { coordinator } = await json(...init.split(' '), ...fleet);
  await startService(['coordinator'], { SECAGG_CONFIG: coordinator });
});
afterAll(async () => {
  await client.close();
  await launcher.stopAll();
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

  it('labels its metrics only with selected models and known tasks', async () => {
    const row = { success: true, latency_s: 1 };
    await client.postObservations([
      { ...row, model: 'good', task: 'code_generation' },
      { ...row, model: 'typed-by-a-caller', task: 'code_generation' },
    ]);
    const scrape = async () => (await fetchWithToken(directory, `${await node.url}/metrics`)).text();
    await eventually('the estimate', async () => (await scrape()).includes('{model="good",task="code_generation",'));
    expect(await scrape()).toContain('router_routed_requests_total{model="good"}');
    expect(await scrape()).not.toMatch(/typed-by-a-caller|task="code"|^secure_agg_coordinator_reachable/m);
  });

  it('reports its status by URL', async () =>
    expect(await run('status', await node.url).catch(({ stdout }: { stdout: string }) => stdout)).toMatch(
      /^node standalone: /,
    ));

  it('prints the URL of its page', async () => {
    const line = `See the results at ${await node.url}/dashboard/`;
    await eventually('the URL', () => node.readLogTail().includes(line));
  });

  it('reports only that it is already running if it is started twice', async () => {
    const failure = await run('start').catch(String);
    expect(failure).toContain('because the same node is already running');
    expect(failure).not.toContain('/dashboard/');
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
    const { status } = await secagg('fleet', 'publish', await node.url, '--token-file', tokenFile, ...fleet);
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

describe('a second standalone node on a Unix socket', () => {
  const second = join(cwd, 'second');
  const environment = {
    SECAGG_CONFIG: join(second, 'router-node.json'),
    SECAGG_SOCKET_PATH: join(cwd, 'node.sock'),
    SECAGG_MAX_COST_RATIO: '5',
  };
  const originalEnvironment = process.env;
  const check = (command: string, variables: object = environment) => {
    process.env = { ...originalEnvironment, ...variables };
    return secagg(command).finally(() => (process.env = originalEnvironment));
  };
  let other: ServiceProcess;

  it('is found by status and doctor', async () => {
    other = launcher.spawn({ name: 'second', script: CLI, args: ['start', '--dir', second], environment });
    await eventually('the node', () => other.readLogTail().includes('router-node listening'));
    expect(other.readLogTail()).not.toContain('http://');
    expect((await check('status')).out).toContain(`socket     ${environment.SECAGG_SOCKET_PATH}`);
    expect((await check('doctor')).out).toContain(`is running on ${environment.SECAGG_SOCKET_PATH}`);
  });

  it('prints the ceiling from the environment, which overrides the file', () =>
    expect(other.readLogTail()).toMatch(/Spending ceiling: 5 times.*SECAGG_MAX_COST_RATIO/));

  it('is reported as stopped after a kill, although its socket remains', async () => {
    other.signal('SIGKILL');
    await other.ended;
    expect(await check('status')).toMatchObject({ status: 1, err: expect.stringContaining('is not running') });
    expect(await check('doctor')).toMatchObject({ status: 0, out: expect.stringContaining('is not running') });
  });

  it('is not confused with the first node on the same port', async () => {
    const variables = { SECAGG_CONFIG: environment.SECAGG_CONFIG, SECAGG_PORT: String(await node.port) };
    expect((await check('status', variables)).status).toBe(1);
    expect((await check('doctor', variables)).out).toContain('port_taken');
  });
});

describe('when the configuration was edited by hand', () => {
  it('reads it for status in the same way as the node', async () => {
    copyFileSync(tokenFile, join(cwd, 'token'));
    chmodSync(join(cwd, 'token'), 0o640);
    await withSettings({ host: 'localhost', tokenFile: '../token', groupAccess: 'true' }, async () =>
      expect(await run('status').catch(({ stdout }: { stdout: string }) => stdout)).toContain('http://localhost:'),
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
  it('shows only the next steps for a fleet without routers', async () => {
    const { out } = await secagg('status', coordinatorUrl);
    expect(out.match(/^ {2}\w+(?=:)/gm)).toEqual(['  no_routers', '  approval']);
  });

  it('is left alone by a join for another port', async () => {
    const out = await run('join', coordinatorUrl, await invite('neighbour'), '--port', String(await freePort()));
    expect(JSON.parse(out)).toMatchObject({ folder: expect.stringMatching(/neighbour$/) });
  });

  it('is taken over by only one of two concurrent joins', async () => {
    const copy = join(cwd, 'concurrent');
    cpSync(join(cwd, 'second'), join(copy, 'secagg-node'), { recursive: true });
    const invitations = [await invite('one'), await invite('two')];
    const results = await Promise.all(invitations.map((text) => runIn(copy, 'join', coordinatorUrl, text)));
    expect(results.filter((out) => out.includes('secagg-node'))).toHaveLength(1);
    expect(results.join()).not.toContain('still running');
  });

  it('retains its settings and what it has learned', async () => {
    renameSync(join(directory, 'store.key'), join(cwd, 'moved.key'));
    const edits = { scoredShare: 0.1, maxCostRatio: null, storeKeyFile: '../moved.key' };
    writeFileSync(configFile, JSON.stringify({ ...readSettings(), ...edits }));
    const standalone = readFileSync(configFile);
    const invitation = await invite('team-a');
    expect(await run('join', coordinatorUrl, invitation)).toMatch(/"spending_ceiling": "2 times.*still running/s);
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

it('retains nothing from a rejected invitation with a mistyped cluster', async () => {
  const text = await invite('mistyped');
  const token = parseInvitation(text);
  const terms = invitationMessage.decode(token.invitation.body);
  const body = invitationMessage.encode({ ...terms, cluster: clusterHash.parse('0'.repeat(64)) });
  const mistyped = invitationText({ ...token, invitation: { ...token.invitation, body } });
  const dir = ['--dir', join(cwd, 'mistyped')];
  expect((await secagg('join', coordinatorUrl, mistyped, ...dir)).err).toContain('bad_signature');
  const { config } = await json('join', coordinatorUrl, text, ...dir);
  expect(JSON.parse(readFileSync(String(config), 'utf8'))).toMatchObject({ cluster: terms.cluster });
});

it('writes the interval of --every-s into the plan', () => {
  const { clusters } = JSON.parse(readFileSync(join(fleet[1], 'parties/coordinator/coordinator.json'), 'utf8')) as {
    clusters: { trigger: object }[];
  };
  expect(clusters[0].trigger).toEqual({ kind: 'interval', everyMs: 7_200_000 });
});

it.each([
  [3600, [expect.stringContaining('only 158 rounds in 30 days')]],
  [21_600, []],
])('warns only if the budget cannot pay for a round every %i s', async (seconds, expected) => {
  const init = `fleet init g --cluster eu --coordinator ${coordinatorUrl} --models m --dry-run --every-s ${seconds}`;
  expect((await json(...init.split(' '))).warnings ?? []).toEqual(expected);
});

describe('routers invite on a terminal', () => {
  /** Runs the printed command in the directory that has the file, without starting the node. */
  function runPrintedJoin(out: string, directory: string) {
    const [, before, after] = /^ {2}secagg (join \S+ \S+) --start(.*)$/m.exec(out) ?? [];
    const home = process.cwd();
    process.chdir(directory);
    const args = `${before}${after}`.replaceAll("'", '').split(' ');
    return json(...args).finally(() => process.chdir(home));
  }

  it('prints a short invitation, and a command that reads it from a file', async () => {
    const { out } = await onTerminal('routers', 'invite', 'b', ...fleet);
    const [, file, invitation] = /save this line as (\S+)\n {2}(\S{1,320})$/m.exec(out) ?? [];
    const directory = mkdtempSync(join(cwd, 'owner-'));
    writeFileSync(join(directory, file), invitation);
    expect(await runPrintedJoin(out, directory)).toMatchObject({ id: 'b' });
  });

  it('prints no secret if the invitation is already in a file', async () => {
    const { out } = await onTerminal('routers', 'invite', 'preapproved', '--preapprove', ...fleet);
    const [, path] = /^preapproved: send (.+)$/m.exec(out) ?? [];
    const directory = mkdtempSync(join(cwd, 'owner-'));
    copyFileSync(path, join(directory, basename(path)));
    expect(out).not.toMatch(/secagg[12]-/);
    expect(await runPrintedJoin(out, directory)).toMatchObject({ id: 'preapproved' });
  });
});
