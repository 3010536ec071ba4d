/** Checks that each unbundled tool prints help and exits with status 2 for invalid arguments. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const tools = join(__dirname, '../../..');
const run = (tool: string, ...args: string[]) =>
  spawnSync(process.execPath, [join(tools, tool), ...args], { encoding: 'utf8' });

describe.each([
  'build/api-report.mjs',
  'build/metrics-table.mjs',
  'build/reference-tables.mjs',
  'build/release.mjs',
  'testing/replica-test.mjs',
  'build/settings-table.mjs',
  'testing/second-auditor/audit.mjs',
  'second-auditor/audit.mjs',
  'build/packages/src/main.mjs',
])('%s', (tool) => {
  it('prints usage for --help', () => {
    expect(run(tool, '--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('Usage:') as unknown });
  });

  it('rejects an unknown option', () => {
    expect(run(tool, '--nonsense')).toMatchObject({
      status: 2,
      stdout: '',
      stderr: expect.stringContaining('--nonsense') as unknown,
    });
  });
});
