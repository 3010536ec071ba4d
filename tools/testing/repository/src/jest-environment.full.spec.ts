import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './tree';

const BUSY_CHILD = 'while (process.cpuUsage().user < 500_000);';
const EXITED_CHILD = `
  child_process.execFileSync(process.execPath, ['-e', '${BUSY_CHILD}']);
  environment.teardown();`;
const RUNNING_CHILD = `
  const child = child_process.spawn(process.execPath, ['-e', '${BUSY_CHILD} console.log(); process.stdin.resume();']);
  child.stdout.once('data', () => environment.teardown().then(() => child.stdin.end()));`;
const MEASURED_SCRIPT = `
  const Environment = require('./tools/testing/jest-environment.cjs');
  const projectConfig = { rootDir: '/workspace', testEnvironmentOptions: { cpuLog: process.argv[1] } };
  const environment = new Environment({ globalConfig: {}, projectConfig }, { testPath: '/workspace/a.spec.ts' });`;

(process.platform === 'linux' ? it : it.skip).each([
  ['has exited', EXITED_CHILD],
  ['is still running', RUNNING_CHILD],
])('records the CPU time of a child process that %s', (_, script) => {
  const log = join(mkdtempSync(join(tmpdir(), 'secagg-cpu-')), 'cpu.jsonl');
  execFileSync(process.execPath, ['-e', MEASURED_SCRIPT + script, log], { cwd: root });
  const { name, seconds } = JSON.parse(readFileSync(log, 'utf8'));
  expect(name).toBe('a.spec.ts');
  expect(seconds).toBeGreaterThan(0.45);
});
