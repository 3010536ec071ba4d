/**
 * Runs the fleet commands of the README and guide against a fleet that the package has started. The tests share that
 * fleet and run in order.
 */
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { type CoordinatorClient, type PublishedSignal, RouterNodeClient } from '@secagg/client';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readGuideBlocks, readGuideCommands } from '@secagg/testbed/guide';
import { HELD_ROUND_OPTIONS, sendContributions } from '@secagg/testbed/held-round';
import { findNodeToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { Terminal } from '@secagg/testbed/terminal';
import { MOCK_KEY, startMockGateway } from '@secagg/test-support/mock-gateway';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { secagg } from '../../apps/cli/test/support/secagg';

const root = resolve(__dirname, '../..');
const MODELS = ['small', 'large', 'reasoning'];
const REGRESSIONS_GUIDE = 'docs/features/detect-regressions';
/** The spec has a local installation, as in the README. */
const firstRound = readGuideCommands('reward-signals', 'The first round').map((line) =>
  line.replace(/^secagg /, 'npx $&'),
);
/** readme-shells.spec.ts warns if zsh is missing. */
const SHELL = spawnSync('zsh', ['--version']).error ? ['bash', '--norc'] : ['zsh', '-f'];

const NODE_PORTS = ['8500', '8501', '8502', '8503', '8504', '8505'];
/** The example's traffic is repeated until it nearly reaches the limit per pair, so that the noise matters less. */
const TRAFFIC_RUNS = 3;

const clock = new ShiftedClock();
let folder: string;
let fleet: Terminal | undefined;
/** Maps the documented ports to free ones. */
const ports = new Map<string, number>();
const running: ChildProcess[] = [];

beforeAll(async () => {
  checkPackagedPrograms();
  folder = mkdtempSync(join(tmpdir(), 'secagg-fleet-page-'));
  execFileSync(process.execPath, ['tools/build/packages/src/install.mjs', folder, 'secagg'], { cwd: root });
  mkdirSync(join(folder, 'node_modules/.bin'));
  symlinkSync('../secagg/dist/tools/cli/main.js', join(folder, 'node_modules/.bin/secagg'));
  const documented = [8400, 8500, 8501, 8502, 8503, 8504, 8505, 8506];
  const first = await findFreePorts(documented.length);
  for (const [index, port] of documented.entries()) ports.set(String(port), first + index);
  // The members' pages refer to a node in the working directory.
  symlinkSync('fleet/nodes/router-0', join(folder, 'router-0'));
});
afterAll(async () => {
  await fleet?.close();
  // Kill each process group, to include child processes.
  for (const { pid, exitCode } of running) if (pid !== undefined && exitCode === null) process.kill(-pid, 'SIGKILL');
  rmSync(folder, { recursive: true, force: true });
});

const useFreePorts = (text: string): string => text.replace(/\b8[45]\d\d\b/g, (port) => String(ports.get(port)));

/** Adapts a command to use free ports, to hold its round, and to skip the startup time of npx. */
function adaptCommand(command: string): string {
  const explicit = command
    .replace('fleet up trial', '$& --coordinator http://127.0.0.1:8400')
    .replace('traffic.mjs --local', `$& ${NODE_PORTS.join(' ')}`)
    .replace('round start --wait', `$& ${HELD_ROUND_OPTIONS}`);
  return useFreePorts(explicit).replace(
    /(?<=^| )(?:npx )?secagg /,
    `node ${folder}/node_modules/secagg/dist/tools/cli/main.js `,
  );
}

/** Types a command into an interactive shell, which then exits with the command's status. */
function paste(command: string, shell: readonly string[] = SHELL): Terminal {
  const env = { HOME: folder, npm_lifecycle_event: command.includes('npx ') ? 'npx' : '', ...clock.environment };
  const terminal = new Terminal([...shell, '-i'], { cwd: folder, env });
  terminal.type(`${adaptCommand(command)}; exit\n`);
  return terminal;
}

/**
 * Matches the commands that need no process: those without shell syntax, except `backup`, which shows that the package
 * can load its database driver.
 */
const PLAIN_COMMAND = /^(?:npx )?secagg (?!backup )([\w ,./:@-]+)$/;

async function runInProcess(line: string): Promise<string> {
  const home = process.cwd();
  process.chdir(folder);
  const { status, out, err } = await secagg(...useFreePorts(line).split(/ +/)).finally(() => process.chdir(home));
  if (status !== 0) throw new Error(`secagg ${line}: ${out}${err}`);
  return out;
}

async function run(command: string): Promise<string> {
  const plain = PLAIN_COMMAND.exec(command)?.[1];
  if (plain !== undefined) return runInProcess(plain);
  const line = adaptCommand(command);
  if (line.endsWith(' &')) {
    const script = `exec ${line.slice(0, -2).replace(/^(\w+=\S+) /, 'env $1 ')}`;
    const child = spawn('sh', ['-c', script], {
      cwd: folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    running.push(child);
    let log = '';
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        log += chunk.toString();
      });
    await eventually(`${command}\n`, () => log.includes('listening') || child.exitCode !== null, 180_000);
    if (child.exitCode !== null) throw new Error(`${command} exited:\n${log}`);
    return log;
  }
  return new Promise((done, fail) => {
    execFile('sh', ['-c', line], { cwd: folder, timeout: 400_000 }, (error, stdout, stderr) => {
      if (error) fail(new Error(`${command}: ${stdout}${stderr}`));
      else done(stdout);
    });
  });
}

/** Runs commands in order, and returns the output of the last one. */
async function runAll(commands: readonly string[]): Promise<string> {
  let output = '';
  for (const command of commands) {
    output = await run(command);
  }
  return output;
}

const fetchReadinessReasons = async (port: string): Promise<string[]> => {
  // Only the last node has joined outside the trial.
  const token = findNodeToken(join(folder, NODE_PORTS.includes(port) ? 'fleet' : 'tokyo'));
  const client = new RouterNodeClient({ url: `http://127.0.0.1:${ports.get(port)}`, token });
  const { not_ready } = await client.status();
  await client.close();
  return (not_ready ?? []).map(({ reason }) => reason);
};

it("ends the guide's first round with a table of every measure", async () => {
  fleet = paste(firstRound[0]);
  await fleet.waitFor(/#login=[^]*Ctrl-C/);
  expect(fleet.text).toContain(`  ${adaptCommand(firstRound[1])}\n  ${firstRound[2]}\n`);
  expect(fleet.text).toContain('up to 2,500 observations per pair and round');
  for (let runs = 1; runs < TRAFFIC_RUNS; runs++) await run(firstRound[1]);
  const second = paste(firstRound.slice(1).join(' && '));
  await second.waitFor(/round 1: collecting/);
  await sendContributions(
    clock,
    NODE_PORTS.map((port) => ({ url: `http://127.0.0.1:${ports.get(port)}`, directory: join(folder, 'fleet') })),
    1,
  );
  await second.exited;
  const table = second.text;
  expect(table).toMatch(/round 1: collecting[^]*Round 1, verified/);
  expect(table).toMatch(
    /^model:task +requests +success % +quality +median s +p95 s +mean latency s +USD\/1M tokens +tokens\/s$/m,
  );
  const row =
    /^\w+:general( +[\d.]+ ±[\d.]+){3}( +[\d.]+ \([\d.]+–[\d.]+\)){2} +[\d.]+ \([\d.]+–[\d.]+\)(\* \(plain mean [\d.]+\))? +[\d.]+ ±[\d.]+ +[\d.]+ \([\d.]+–[\d.]+\)$/gm;
  expect(table.match(row)).toHaveLength(MODELS.length);
}, 600_000);

it('publishes the means of the example traffic', async () => {
  const output = await runAll(readGuideCommands('reward-signals', 'Read the result'));
  const { participants, signal } = JSON.parse(output) as PublishedSignal;
  expect(participants).toHaveLength(NODE_PORTS.length);
  const entry = signal.reward_signals['large:general'];
  // The first three tolerances are at least eight standard errors. Quality has only 250 scores from each node.
  expect(Math.abs(entry.total_samples - 800 * TRAFFIC_RUNS * NODE_PORTS.length)).toBeLessThan(300);
  expect(Math.abs(entry.success_rate - 0.98)).toBeLessThan(0.018);
  expect(Math.abs(Number(entry.quality_score) - 0.8)).toBeLessThan(0.14);
  // Noise exceeds these tolerances only if it selects an empty knot at 512 s or at 256 USD per million tokens, or a
  // higher one. That needs five standard errors, or two at each of four knots: about two runs in a million.
  expect(Math.abs(entry.avg_latency - 4.5)).toBeLessThan(2.25);
  expect(Math.abs(Number(entry.cost_efficiency) - 6e-6)).toBeLessThan(2e-6);
});

it('pools rounds, and exports them for a spreadsheet', async () => {
  const output = await runAll(readGuideCommands('reward-signals', 'Read several rounds'));
  expect(output).toMatch(/^\d+,[^,]+,6,"large","general",14\d{3},/m);
});

it("runs a member's checks", async () => {
  for (const command of readGuideCommands('join-a-fleet', 'Check the node'))
    await run(`SECAGG_CONFIG=router-0/router-node.json npx ${command}`);
  expect(await runAll(readGuideCommands('connect-a-gateway', 'Check what counts'))).toContain(
    'in the catalogue, 0 not',
  );
  expect(await runAll(readGuideCommands('privacy', 'Check your budget'))).toContain('spent');
  const commands = readGuideCommands(REGRESSIONS_GUIDE, 'Check for regressions');
  const report = await runAll(
    commands.map((command) => command.replace('$ROUTER_NODE_TOKEN', '$(cat fleet/token.key)')),
  );
  expect(JSON.parse(report)).toMatchObject({ regressions: [] });
});

it("prints the guide's lines for a gateway when a node joins", async () => {
  const lines = [
    ...readGuideCommands('connect-a-gateway', 'LiteLLM'),
    ...readGuideBlocks('connect-a-gateway', 'LiteLLM', 'yaml'),
    ...readGuideCommands('connect-a-gateway', 'OpenTelemetry'),
  ];
  // The guide describes the installed node.
  const token = 'SECAGG_TOKEN_FILE=/var/lib/secagg-join/token.key';
  const printed = await run(
    `${token} npx secagg join http://127.0.0.1:8400 @fleet/invitations/router-0.txt --dir router-0`,
  );
  for (const line of lines) expect(printed).toContain(useFreePorts(line));
});

it("lets a member audit with only its node's key", async () => {
  const [audit] = readGuideCommands(REGRESSIONS_GUIDE, 'Verify the report');
  const { cluster } = JSON.parse(readFileSync(join(folder, 'router-0/router-node.json'), 'utf8')) as {
    cluster: string;
  };
  const options = `http://127.0.0.1:8400 --authority authority.pub --cluster ${cluster}`;
  expect(await run(`cd router-0 && ${audit} ${options}`)).toMatch(/^VERIFIED/);
});

it('verifies the regressions, and backs up both services', async () => {
  expect(await runAll(readGuideCommands(REGRESSIONS_GUIDE, 'Verify the report'))).toMatch(/^VERIFIED/);
  const [ofNode] = readGuideCommands('join-a-fleet', 'Keep it running');
  const data = 'fleet/parties/coordinator/data';
  expect(await run(`secagg backup ${data} coordinator.backup`)).toContain('"coordinator"');
  expect(await run(ofNode.replace('/var/lib/secagg-join', 'router-0').replace('/root/', ''))).toContain(
    '"router-node"',
  );
});

it("predicts the standard errors of the guide's fleet", async () => {
  expect(JSON.parse(await runAll(readGuideCommands('privacy', 'Plan the noise')))).toMatchObject({
    standard_errors: { total_samples: expect.closeTo(32.0, 1), success_rate: expect.closeTo(0.0063, 4) },
  });
});

it.each([
  ['run-a-fleet', 'Choose the policy', { models: ['gpt-4o', 'gpt-4o-mini'] }],
  [REGRESSIONS_GUIDE, 'Watch models with comparisons', { watch: { judge: 'gpt-4o' } }],
  ['use-the-libraries', 'Compute a private histogram', { vector: { length: 10, l2Bound: 1, maxExamples: 100_000 } }],
])('creates the fleet of %s', async (page, heading, cluster) => {
  const init = readGuideCommands(page, heading).find((command) => command.includes('fleet init'));
  const { coordinator } = JSON.parse(await run(`${init?.replace('/opt/secagg/bin/', '')} --dir ${basename(page)}`)) as {
    coordinator: string;
  };
  expect(JSON.parse(readFileSync(join(folder, coordinator), 'utf8'))).toMatchObject({ clusters: [cluster] });
});

it('adds a router and maintains the fleet', async () => {
  const result = await run('npx secagg round result');
  const [invite] = readGuideCommands('run-a-fleet', 'Add a router');
  const [, joinFleet] = readGuideBlocks('join-a-fleet', 'Start the node', 'sh');
  await run(invite);
  // The guide describes a production fleet. This local fleet has one machine.
  const joinLocally = joinFleet.replace(/https\S+ @\S+/, 'http://127.0.0.1:8400 @fleet/invitations/tokyo.txt');
  await run(`${joinLocally} --dir tokyo --port 8506 &`);
  await eventually('the new router is ready', async () => (await fetchReadinessReasons('8506')).length === 0);
  await run('secagg fleet maintain --once');

  const [revoke, epoch, model, handOver, ...rest] = readGuideCommands('run-a-fleet', 'Change the fleet');
  expect(rest).toEqual([]);
  await run(revoke);
  await eventually('it reports the revocation', async () =>
    (await fetchReadinessReasons('8506')).includes('certificate_revoked'),
  );
  expect(JSON.parse(await run('npx secagg fleet renew'))).toMatchObject({
    renewed: ['coordinator', 'operator', 'router-0', 'router-1', 'router-2', 'router-3', 'router-4', 'router-5'],
  });
  expect(JSON.parse(await run(epoch))).toMatchObject({ members: ['router-0', 'router-1', 'router-2', 'router-3'] });
  expect(JSON.parse(await run(model))).toMatchObject({ models: expect.arrayContaining([...MODELS, 'gpt-5']) });
  expect(await catalogued()).toEqual([...MODELS, 'gpt-5'].sort());
  await clustersHaveNames();
  const former = readFileSync(join(folder, 'fleet/authority.pub'), 'utf8');
  const { authority } = JSON.parse(await run(handOver)) as { authority: string };
  expect(authority).not.toBe(former.trim());
  expect(readFileSync(join(folder, 'fleet/authority-1.pub'), 'utf8')).toBe(former);
  // The latest round was announced under the former authority key.
  expect(JSON.parse(await run('npx secagg round result'))).toEqual(JSON.parse(result));
  // Restart the fleet, whose startup files are still signed by the former authority key.
  fleet?.interrupt();
  expect(await fleet?.exited).toBe(0);
  fleet = paste(firstRound[0], ['bash', '--norc']);
  await fleet.waitFor(/is up/);
  // Parties that were set up with the former key must be able to form a new committee.
  await eventually('an epoch under the new authority', () =>
    run(epoch).then(
      () => true,
      () => false,
    ),
  );
  await plansAreChecked();
});

it('watches models in the running fleet, and lets a member opt in', async () => {
  await run(readGuideCommands(REGRESSIONS_GUIDE, 'Watch models with comparisons')[1]);
  const gateway = await startMockGateway();
  const [optIn] = readGuideCommands(REGRESSIONS_GUIDE, 'Contribute comparisons');
  const command = optIn.replace('sk-...', MOCK_KEY).replace('http://localhost:4000', gateway.url);
  expect(await run(command).finally(() => gateway.close())).toContain('About 50 prompts a day from all callers');
  expect(await runAll(readGuideCommands(REGRESSIONS_GUIDE, 'Check or stop your comparisons'))).toContain('"off"');
});

const configuration = () => join(folder, 'fleet/parties/coordinator/coordinator.json');

function fetchCatalogue(): ReturnType<CoordinatorClient['catalogue']> {
  const directory = new FleetDirectory(join(folder, 'fleet'));
  return withCoordinator(`http://127.0.0.1:${ports.get('8400')}`, { directory }, (client) =>
    client.catalogue(directory.record().clusters.default.hash),
  );
}

/** Returns the models in the coordinator's catalogue for future rounds. */
async function catalogued(): Promise<string[]> {
  const found = await fetchCatalogue();
  return [...new Set(found?.keys.map((key) => splitKey(key).model))];
}

/** Checks that status output, logs and errors show the cluster's name. */
async function clustersHaveNames(): Promise<void> {
  const { hash } = new FleetDirectory(join(folder, 'fleet')).record().clusters.default;
  const token = findNodeToken(join(folder, 'fleet'));
  const router = new RouterNodeClient({ url: `http://127.0.0.1:${ports.get('8500')}`, token });
  expect(await router.status()).toMatchObject({ cluster: hash, cluster_name: 'default' });
  await router.close();
  expect(await run('npx secagg status || true')).toMatch(/^cluster {4}default {2}round \d published/m);
  const logs = ['coordinator.log', 'router-0.log']
    .map((name) => readFileSync(join(folder, 'fleet/logs', name), 'utf8'))
    .join('');
  expect(logs).toContain('"cluster":"default"');
  expect(logs).not.toContain(hash);
  await expect(run('npx secagg round status --round 99')).rejects.toThrow('cluster default has no round 99');
}

/** Checks that a plan rejected by the policy changes nothing, and that SIGHUP reloads an edited file. */
async function plansAreChecked(): Promise<void> {
  const before = readFileSync(configuration(), 'utf8');
  const plans = (change: object) => {
    const { clusters, ...others } = JSON.parse(before) as { clusters: object[] };
    return JSON.stringify({ ...others, clusters: [{ ...clusters[0], ...change }] });
  };
  writeFileSync(join(folder, 'below.json'), plans({ minParticipantsPerGroup: 1 }));
  await expect(run('npx secagg cluster apply below.json')).rejects.toThrow(/minParticipantsPerGroup: 1: the policy/);
  expect(readFileSync(configuration(), 'utf8')).toBe(before);
  expect(await catalogued()).toHaveLength(MODELS.length + 1);

  writeFileSync(configuration(), plans({ watch: { models: ['by-hand', 'small'], judge: 'large' } }));
  const processes = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,args='], { encoding: 'utf8' }).split('\n');
  const [coordinator] = processes.filter((line) => line.includes(folder) && line.endsWith(' coordinator'));
  process.kill(Number.parseInt(coordinator), 'SIGHUP');
  await eventually('the file is read again', async () => (await catalogued()).join().includes('by-hand'));
}
