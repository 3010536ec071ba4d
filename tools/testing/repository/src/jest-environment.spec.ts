import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './tree';

const SCRIPT = `
  const Environment = require('./tools/testing/jest-environment.cjs');
  const environment = new Environment({ globalConfig: {}, projectConfig: { testEnvironmentOptions: {} } }, {});
  const storage = new async_hooks.AsyncLocalStorage();
  storage.disable = () => console.log('disabled');
  storage.run('store', (text) => console.log(text, storage.getStore()), 'read');
  environment.teardown();`;

it('disables the AsyncLocalStorage of a finished spec', () => {
  const output = execFileSync(process.execPath, ['-e', SCRIPT], { cwd: root, encoding: 'utf8' });
  expect(output).toBe('read store\ndisabled\n');
});

const BUSY_CHILD = 'while (process.cpuUsage().user < 500_000);';
const MEASURED_SCRIPT = `
  const Environment = require('./tools/testing/jest-environment.cjs');
  const projectConfig = { testEnvironmentOptions: { cpuLog: process.argv[1] } };
  const environment = new Environment({ globalConfig: {}, projectConfig }, { testPath: 'a.spec.ts' });
  child_process.execFileSync(process.execPath, ['-e', '${BUSY_CHILD}']);
  environment.teardown();`;

(process.platform === 'linux' ? it : it.skip)("records the CPU time of a spec's child processes", () => {
  const log = join(mkdtempSync(join(tmpdir(), 'secagg-cpu-')), 'cpu.jsonl');
  execFileSync(process.execPath, ['-e', MEASURED_SCRIPT, log], { cwd: root });
  const { name, seconds } = JSON.parse(readFileSync(log, 'utf8'));
  expect(name).toBe('a.spec.ts');
  expect(seconds).toBeGreaterThan(0.45);
});
