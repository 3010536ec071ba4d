/** Runs the packed programs with the real `libsql` package, but without its native binary. */
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { cpSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { claimUnreachableUrl, freePort } from '@secagg/test-support/ports';
import { workspace } from './examples';
import { runScript, usePackedProject } from './packed-project';

const CLI = 'node_modules/secagg/dist/tools/cli/main.js';
const COORDINATOR = 'fleet/parties/coordinator/coordinator.json';
const ADVICE = /cannot load SQLite's native binary .*Cannot find module '@libsql\/.*`npm install --include=optional`/;
const project = usePackedProject(['secagg']);
const at = (...path: string[]): string => join(project.directory, ...path);

function runCommand(line: string, configFile?: string): SpawnSyncReturns<string> {
  const env = { ...process.env, NODE_PATH: '', SECAGG_CONFIG: configFile };
  const options = { cwd: project.directory, env, encoding: 'utf8', timeout: 240_000 } as const;
  return spawnSync(process.execPath, [CLI, ...line.split(' ')], options);
}

function expectAdvice({ status, stdout, stderr }: SpawnSyncReturns<string>): void {
  expect(stdout + stderr).toMatch(ADVICE);
  expect(stdout + stderr).not.toMatch(/ {4}at |Require stack/);
  expect(status).toBe(78);
}

beforeAll(async () => {
  const coordinatorUrl = await claimUnreachableUrl();
  const init = `fleet init acme --cluster eu --models a --coordinator ${coordinatorUrl}`;
  await runScript(project.directory, CLI, ...init.split(' '));
  const fleet = { coordinatorUrl, authorityKeyFile: 'fleet/authority.pub', cluster: 'ab'.repeat(32) };
  const service = { id: 'a', port: 0, dataDir: 'data', identityKeyFile: 'fleet/parties/operator/identity.key' };
  writeFileSync(at('node.json'), JSON.stringify({ ...service, ...fleet }));
  const authorityKey = readFileSync(at(fleet.authorityKeyFile), 'utf8').trim();
  const cohort = { coordinatorUrl, authorityKey, fleet: 'acme', cluster: fleet.cluster };
  writeFileSync(at('parent.json'), JSON.stringify({ ...service, cohorts: [cohort] }));
  writeFileSync(at('spans.json'), '{"resourceSpans":[]}');

  // The linked package finds the workspace's binary, whereas a copy does not.
  unlinkSync(at('node_modules/libsql'));
  for (const name of ['libsql', '@neon-rs/load', 'detect-libc'])
    cpSync(join(workspace, 'node_modules', name), at('node_modules', name), { recursive: true });
});

describe("without SQLite's binary", () => {
  it.each([
    '--version',
    '--help',
    'coordinator --help',
    'router-node --help',
    'parent --help',
    'demo --help',
    'fleet init other --models m --dir other --dry-run',
  ])('runs secagg %s', (line) => {
    expect(runCommand(line)).toMatchObject({ status: 0, stdout: expect.stringMatching(/\w/) });
  });

  it.each([
    { line: 'fleet init other --models m --dir other' },
    { line: 'preview spans.json' },
    { line: 'doctor', configFile: 'node.json' },
    { line: 'coordinator', configFile: COORDINATOR },
    { line: 'router-node', configFile: 'node.json' },
    { line: 'parent', configFile: 'parent.json' },
  ])('names the remedy in secagg $line', ({ line, configFile }) => {
    expectAdvice(runCommand(line, configFile));
  });

  it('names the remedy in secagg check-source', () => {
    const signals = [1, 2, 3].map((hour) => ({
      schema_version: 1,
      aggregation_round: hour,
      cluster_hash: 'production_cluster_EU',
      participant_count: 1,
      timestamp: new Date(Date.UTC(2025, 0, 1, hour)).toISOString(),
      reward_signals: { 'a:chat': { success_rate: 1, avg_latency: 1, total_samples: 300 } },
    }));
    writeFileSync(at('signals.jsonl'), signals.map((signal) => JSON.stringify(signal)).join('\n'));
    expectAdvice(runCommand('check-source --signals signals.jsonl'));
  });

  it("names the remedy in secagg demo with a gateway's log", () => {
    const { status, stderr } = runCommand('demo --input spans.json');
    expect(stderr).toMatch(ADVICE);
    expect(stderr).not.toContain('internal');
    expect(status).toBe(1);
  });

  it('names the remedy in secagg start', async () => {
    expectAdvice(runCommand(`start --port ${await freePort()}`));
  });

  it.each([
    ['startRouterNode', 'node.json'],
    ['startCoordinator', COORDINATOR],
  ])('rejects every call of %s with the remedy', async (name, configFile) => {
    const script = `
      const start = () => require('secagg').${name}({ configFile: '${configFile}', port: 0 })
        .catch(({ code, message }) => ({ code, message }));
      start().then(async (first) => console.log(JSON.stringify([first, await start()])));`;
    const error = { code: 'invalid_config', message: expect.stringMatching(ADVICE) };
    expect(JSON.parse(await runScript(project.directory, '-e', script))).toEqual([error, error]);
  });
});
