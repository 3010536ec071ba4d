import { execFileSync } from 'node:child_process';
import { root } from './tree';

const SCRIPT = `
  const Environment = require('./tools/testing/jest-environment.cjs');
  const environment = new Environment({ globalConfig: {}, projectConfig: { testEnvironmentOptions: {} } });
  const storage = new async_hooks.AsyncLocalStorage();
  storage.disable = () => console.log('disabled');
  storage.run('store', (text) => console.log(text, storage.getStore()), 'read');
  environment.teardown();`;

it('disables the AsyncLocalStorage of a finished spec', () => {
  const output = execFileSync(process.execPath, ['-e', SCRIPT], { cwd: root, encoding: 'utf8' });
  expect(output).toBe('read store\ndisabled\n');
});
