/** Sends SIGHUP to every command that keeps running, as the end of a login session does. */
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { Launcher } from '@secagg/fixtures/launcher';
import { createQuestion, MOCK_KEY, startMockGateway } from '@secagg/test-support/mock-gateway';
import { needsPosix } from '@secagg/test-support/platform';
import { findFreePorts, freePort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { Terminal } from '@secagg/testbed/terminal';
import { json } from '../../apps/cli/test/support/secagg';

jest.setTimeout(300_000);

const script = findShippedProgram('cli');
const directory = mkdtempSync(join(tmpdir(), 'secagg-hangup-'));
const fleet = join(directory, 'fleet');
const launcher = new Launcher();
let url: string;

/** Like a command under `nohup`, the process has no terminal. */
function spawnCli(line: string, environment: Record<string, string> = {}): ServiceProcess {
  return launcher.spawn({ name: line, script, cwd: directory, environment, args: line.split(' ') });
}

async function waitForOutput(command: ServiceProcess, pattern: RegExp): Promise<void> {
  await eventually(`the output ${pattern}`, () => !command.isRunning || pattern.test(command.readLogTail(60)));
  expect({ exit: command.exit, output: command.readLogTail(60) }).toEqual({ output: expect.stringMatching(pattern) });
}

async function expectSurvival(command: ServiceProcess, ready: RegExp, reaction = /ignoring SIGHUP/): Promise<void> {
  await waitForOutput(command, ready);
  command.signal('SIGHUP');
  await waitForOutput(command, reaction);
  expect((await command.stop()).signal).not.toBe('SIGHUP');
}

async function prepareComparison(file: string, prompts = 1) {
  const gateway = await startMockGateway();
  const questions = Array.from({ length: prompts }, (_, index) => createQuestion(index + 1));
  writeFileSync(join(directory, file), `prompt\n${questions.join('\n')}\n`);
  const models = '--default usual --candidates better --judge judge --max-usd 1';
  return { gateway, line: `compare ${file} --gateway ${gateway.url} ${models}` };
}

beforeAll(async () => {
  url = `http://127.0.0.1:${await freePort()}`;
  await json(
    'fleet',
    'init',
    'demo',
    '--dir',
    fleet,
    '--coordinator',
    url,
    ...'--dev --owners one --nodes a,b,c --models m'.split(' '),
  );
});
afterEach(() => launcher.killAll());
afterAll(() => rmSync(directory, { recursive: true, force: true }));

needsPosix(describe, 'SIGHUP')('without a terminal', () => {
  it('fleet maintain continues', () => expectSurvival(spawnCli('fleet maintain'), /maintenance failed/));

  it('fleet freshness renew --every continues', async () => {
    await json('fleet', 'freshness', 'lend', '--dir', fleet);
    await expectSurvival(spawnCli('fleet freshness renew --every'), /ends_at/);
  });

  it('fleet up reloads its coordinator', () =>
    expectSurvival(spawnCli('fleet up demo'), /is up at/, /loaded clusters/));

  it('fleet up --local continues', async () => {
    const coordinator = `http://127.0.0.1:${await findFreePorts(4)}`;
    const trial = spawnCli(`fleet up trial --local --dir trial --nodes a,b,c --models m --coordinator ${coordinator}`);
    // The signals are handled from the first service on, so the nodes need not start.
    await eventually('the first log', () => existsSync(join(directory, 'trial/logs/coordinator.log')));
    await expectSurvival(trial, /starting/);
  });

  it('the daily backup continues', () => {
    mkdirSync(join(directory, 'backups'));
    return expectSurvival(spawnCli('--back-up-daily missing backups'), /cannot find coordinator.db/);
  });

  it('start continues', async () => expectSurvival(spawnCli(`start --port ${await freePort()}`), /listening/));

  it('parent continues', () => {
    const authorityKey = readFileSync(join(fleet, 'authority.pub'), 'utf8').trim();
    const cohorts = [{ fleet: 'demo', cluster: 'ab'.repeat(32), coordinatorUrl: url, authorityKey }];
    writeFileSync(join(directory, 'parent.key'), 'cd'.repeat(32), { mode: 0o600 });
    const config = { port: 0, dataDir: 'parent', identityKeyFile: 'parent.key', cohorts };
    writeFileSync(join(directory, 'parent.json'), JSON.stringify(config));
    return expectSurvival(spawnCli('parent', { SECAGG_CONFIG: 'parent.json' }), /listening/);
  });

  it('compare finishes', async () => {
    const { gateway, line } = await prepareComparison('detached.csv');
    const command = spawnCli(line, { SECAGG_GATEWAY_KEY: MOCK_KEY });
    gateway.override = () => void (gateway.calls.length === 1 && command.signal('SIGHUP'));
    expect(await command.ended.finally(() => gateway.close())).toEqual({ code: 0, signal: null });
  });

  it('a command that waits for a server continues', async () => {
    const server = createServer();
    const command = spawnCli(`join ${await listen(server)} @fleet/invitations.txt --dir waiting`, { SECAGG_ID: 'a' });
    await once(server, 'request');
    command.signal('SIGHUP');
    const ending = await command.stop();
    server.close().closeAllConnections();
    expect(ending.signal).toBe('SIGTERM');
  });
});

needsPosix(describe, 'SIGHUP')('when its terminal closes', () => {
  /** The shell outlives the terminal to record the command's exit status. */
  async function startOnTerminal(line: string) {
    const file = join(mkdtempSync(join(directory, 'terminal-')), 'status');
    const shell = 'trap "" HUP; "$@" & echo "pid $!."; wait $!; echo $? >"$0.new"; mv "$0.new" "$0"';
    const command = ['sh', '-c', shell, file, process.execPath, script, ...line.split(' ')];
    const terminal = new Terminal(command, { cwd: directory, env: { SECAGG_GATEWAY_KEY: MOCK_KEY } });
    const pid = Number((await terminal.waitFor(/pid (\d+)\./))[1]);
    async function readStatus(): Promise<number> {
      await eventually('the exit status', () => existsSync(file));
      return Number(readFileSync(file, 'utf8'));
    }
    return { terminal, pid, readStatus };
  }

  it('fleet maintain continues, although it cannot print', async () => {
    const { terminal, pid, readStatus } = await startOnTerminal('fleet maintain');
    await terminal.waitFor(/maintenance failed/);
    await terminal.hangUp();
    for (const signal of ['SIGHUP', 'SIGTERM']) process.kill(pid, signal);
    expect(await readStatus()).toBe(0);
  });

  it('compare stops as it does after Ctrl-C', async () => {
    // A process can handle responses before a signal that it received earlier, so the job needs several steps.
    const { gateway, line } = await prepareComparison('attended.csv', 40);
    const started = startOnTerminal(line);
    gateway.override = async () => {
      const { terminal, pid } = await started;
      await terminal.hangUp();
      return void process.kill(pid, 'SIGHUP');
    };
    expect(await (await started).readStatus().finally(() => gateway.close())).toBe(130);
  });
});
