/** Runs the commands in docs/reference/fleet.md verbatim and in order, in an empty directory. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { freePort } from '@secagg/sandbox/ports';
import { eventually } from '@secagg/sandbox/wait';
import { FleetDirectory } from '../src/fleet-directory';

const root = resolve(__dirname, '../../..');
const page = readFileSync(join(root, 'docs/reference/fleet.md'), 'utf8');

/** Extracts the commands under a heading, joining lines that end with a backslash. */
function extractCommands(heading: string): string[] {
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? '';
  return [...section.matchAll(/```sh\n(.*?)```/gs)].flatMap(([, block]) =>
    block.replaceAll('\\\n', ' ').trim().split('\n'),
  );
}

let folder: string;
const ports = new Map<string, number>();
const invitations = new Map<string, string>();
const running: ChildProcess[] = [];
/** The combined log of all services. */
let logs = '';

beforeAll(async () => {
  for (const part of ['tools/cli', 'apps/coordinator', 'apps/router-node'])
    if (!existsSync(join(root, 'dist', part, 'main.js'))) throw new Error('build the CLI and the apps first');
  folder = mkdtempSync(join(tmpdir(), 'secagg-fleet-page-'));
  for (const port of ['8400', '8500', '8501', '8502', '8503']) ports.set(port, await freePort());
});
afterAll(async () => {
  // Kill each process group, to include child processes.
  for (const { pid, exitCode } of running) if (pid !== undefined && exitCode === null) process.kill(-pid, 'SIGKILL');
  rmSync(folder, { recursive: true, force: true });
});

/** Adapts a command to use free ports, the printed invitations and this checkout's executables. */
function adaptCommand(command: string): string {
  const free = command.replace(/\b8[45]\d\d\b/g, (port) => String(ports.get(port)));
  const invited = free.replace(/INVITATION-OF-([A-Z]+-\d)/, (_, name: string) => {
    const found = invitations.get(name.toLowerCase());
    if (found === undefined) throw new Error(`${name} was not invited`);
    return found;
  });
  return invited.replace(/\bnpx secagg /, `node ${root}/dist/tools/cli/main.js `);
}

async function run(command: string): Promise<string> {
  const line = adaptCommand(command);
  if (line.endsWith(' &')) {
    const child = spawn('sh', ['-c', `exec ${line.slice(0, -2).replace(/^(\w+=\S+) /, 'env $1 ')}`], {
      cwd: folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    running.push(child);
    let log = '';
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        log += chunk.toString();
        logs += chunk.toString();
      });
    await eventually(`${command}\n`, () => log.includes('listening') || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`${command} exited:\n${log}`);
    return log;
  }
  return new Promise((done, fail) => {
    execFile('sh', ['-c', line], { cwd: folder }, (error, stdout, stderr) => {
      if (error) fail(new Error(`${command}: ${stdout}${stderr}`));
      else done(stdout);
    });
  });
}

function noteInvitations(answer: string): void {
  const { invitations: found } = JSON.parse(answer) as { invitations: { id: string; join: string }[] };
  for (const { id, join: command } of found) invitations.set(id, command.split(' ').at(-1) as string);
}

/** Shortens the default 30-second round to speed up the test. */
function shortenRounds(): void {
  const text = readFileSync(configuration(), 'utf8');
  writeFileSync(configuration(), text.replace('"durationMs": 30000', '"durationMs": 20000'));
}

async function observe(port: string): Promise<void> {
  const client = new RouterNodeClient({ url: `http://127.0.0.1:${ports.get(port)}` });
  await client.postObservations(
    Array.from({ length: 500 }, () => ({ model: 'gpt-4o', task: 'general', success: true, latency_s: 1 })),
  );
  await client.close();
}

const fetchReadinessReasons = async (port: string): Promise<string[]> => {
  const client = new RouterNodeClient({ url: `http://127.0.0.1:${ports.get(port)}` });
  const { not_ready } = await client.status();
  await client.close();
  return (not_ready ?? []).map(({ reason }) => reason);
};

it('runs the guide from the first round through to fleet maintenance', async () => {
  const first = extractCommands('The first round');
  expect(first).toHaveLength(8);
  let result = '';
  for (const [i, command] of first.entries()) {
    result = await run(command);
    if (i === 0) shortenRounds();
    if (command.includes(' invite ')) noteInvitations(result);
    const port = /--port (\d+)/.exec(command)?.[1];
    if (port !== undefined) await observe(port);
  }
  expect(JSON.parse(result)).toMatchObject({ participants: ['router-0', 'router-1', 'router-2'] });
  expect(Object.keys((JSON.parse(result) as { signal: { reward_signals: object } }).signal.reward_signals)).toEqual([
    'gpt-4o:general',
  ]);

  const fourth = extractCommands('Add a router');
  expect(fourth).toHaveLength(3);
  for (const command of fourth) {
    const answer = await run(command);
    if (command.includes(' invite ')) noteInvitations(answer);
  }
  await eventually('the fourth router is ready', async () => (await fetchReadinessReasons('8503')).length === 0);

  const [revoke, renew, epoch, model, handOver, ...rest] = extractCommands('Maintain the fleet');
  expect(rest).toEqual([]);
  await run(revoke);
  await eventually('it reports the revocation', async () =>
    (await fetchReadinessReasons('8503')).includes('certificate_revoked'),
  );
  expect(JSON.parse(await run(renew))).toMatchObject({
    renewed: ['coordinator', 'operator', 'router-0', 'router-1', 'router-2'],
  });
  expect(JSON.parse(await run(epoch))).toMatchObject({ members: ['router-0', 'router-1', 'router-2'] });
  expect(JSON.parse(await run(model))).toMatchObject({ models: ['gpt-4o', 'llama3:70b', 'gpt-5'] });
  expect(await catalogued()).toEqual(['gpt-4o', 'gpt-5', 'llama3:70b']);
  await clustersHaveNames();
  const former = readFileSync(join(folder, 'fleet/authority.pub'), 'utf8');
  const { authority } = JSON.parse(await run(handOver)) as { authority: string };
  expect(authority).not.toBe(former.trim());
  expect(readFileSync(join(folder, 'fleet/authority-1.pub'), 'utf8')).toBe(former);
  // The latest round was announced under the former authority key.
  expect(JSON.parse(await run('npx secagg round result'))).toEqual(JSON.parse(result));
  // Restart the coordinator, whose startup files are still signed by the former authority key.
  running[0].kill('SIGTERM');
  await eventually('the coordinator has stopped', () => running[0].exitCode !== null);
  await run(first[1]);
  // Parties that were set up with the former key must be able to form a new committee.
  await eventually('an epoch under the new authority', () =>
    run(epoch).then(
      () => true,
      () => false,
    ),
  );
  await plansAreChecked();
});

const configuration = () => join(folder, 'fleet/parties/coordinator/coordinator.json');

/** Returns the models in the coordinator's catalogue for future rounds. */
async function catalogued(): Promise<string[]> {
  const client = new CoordinatorClient({ url: `http://127.0.0.1:${ports.get('8400')}` });
  const { clusters } = new FleetDirectory(join(folder, 'fleet')).record();
  const found = await client.catalogue(clusters.eu.hash);
  await client.close();
  return [...new Set(found?.keys.map((key) => key.slice(0, key.lastIndexOf(':'))))];
}

/** Checks that status output, logs and errors show the cluster's name. */
async function clustersHaveNames(): Promise<void> {
  const { hash } = new FleetDirectory(join(folder, 'fleet')).record().clusters.eu;
  const router = new RouterNodeClient({ url: `http://127.0.0.1:${ports.get('8500')}` });
  expect(await router.status()).toMatchObject({ cluster: hash, cluster_name: 'eu' });
  await router.close();
  expect(await run('npx secagg status || true')).toMatch(/^cluster {4}eu {2}round 1 published/m);
  expect(logs).toContain('"cluster":"eu"');
  expect(logs).not.toContain(hash);
  await expect(run('npx secagg round status --round 99')).rejects.toThrow('cluster eu has no round 99');
}

/** Checks that a plan rejected by the policy changes nothing, and that SIGHUP reloads an edited file. */
async function plansAreChecked(): Promise<void> {
  const before = readFileSync(configuration(), 'utf8');
  const plans = (change: object) => {
    const { clusters, ...others } = JSON.parse(before) as { clusters: object[] };
    return JSON.stringify({ ...others, clusters: [{ ...clusters[0], ...change }] });
  };
  writeFileSync(join(folder, 'below.json'), plans({ models: ['m'], minParticipantsPerGroup: 1 }));
  await expect(run('npx secagg cluster apply below.json')).rejects.toThrow(/minParticipantsPerGroup: 1: the policy/);
  expect(readFileSync(configuration(), 'utf8')).toBe(before);
  expect(await catalogued()).toHaveLength(3);

  writeFileSync(configuration(), plans({ models: ['by-hand'] }));
  running.at(-1)?.kill('SIGHUP');
  await eventually('the file is read again', async () => (await catalogued()).join() === 'by-hand');
}
