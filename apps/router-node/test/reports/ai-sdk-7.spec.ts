/** The workspace has `ai` 6. This spec repeats the specs of `@secagg/ai-sdk` with `ai` 7. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const tools = join(homedir(), '.cache/secagg-tools');
const node = process.execPath;
const isInstalled = existsSync(node) && existsSync(join(tools, 'ai-7/node_modules/ai'));
if (!isInstalled) process.stderr.write('SKIPPED: ai 7 is not installed (.ci/install-programs)\n');

(isInstalled ? it : it.skip)('passes the specs of the provider with ai 7', () => {
  const jest = ['node_modules/jest/bin/jest.js', '--config=.ci/ai-7/jest-ai-7.cjs', '--runInBand'];
  const { status, stderr } = spawnSync(node, [...jest, '--testNamePattern=^(?!with LiteLLM)'], {
    cwd: join(__dirname, '../../../..'),
    env: { ...process.env, SECAGG_TEST_AI_SPECIFICATION: 'v4' },
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  expect(status === 0 ? 'passed' : stderr).toBe('passed');
});
