/** The workspace has `ai` 7. This spec repeats the specs of `@secagg/ai-sdk` with `ai` 6. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describeWithPreviousSdks } from '@secagg/testbed/sources/previous-sdks';

describeWithPreviousSdks()('with ai 6', () => {
  it('passes the specs of the provider', () => {
    const jest = ['node_modules/jest/bin/jest.js', '--config=.ci/previous-sdks/jest-ai-6.cjs', '--runInBand'];
    const { status, stderr } = spawnSync(process.execPath, [...jest, '--testNamePattern=^(?!with LiteLLM)'], {
      cwd: join(__dirname, '../../../..'),
      env: { ...process.env, SECAGG_TEST_AI_SPECIFICATION: 'v3' },
      encoding: 'utf8',
      maxBuffer: 2 ** 26,
    });
    expect(status === 0 ? 'passed' : stderr).toBe('passed');
  });
});
