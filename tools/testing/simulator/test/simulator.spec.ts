import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { otherNodeVersions } from '@secagg/testbed/node-versions';
import { type Report } from '../src/commands/run-seeds';

const script = join(__dirname, '../../../../dist/tools/simulator/main.js');
const others = otherNodeVersions.map(({ program }) => program);

describe('the simulator', () => {
  let directory: string;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'simulator-test-'));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  const run = (...args: string[]) => runOn(process.execPath, ...args);
  /** @returns the report, with the simulator's output if it failed */
  const runOn = (node: string, ...args: string[]): Promise<Report & { readonly output: string }> =>
    new Promise((resolve, reject) => {
      const file = join(directory, 'report.json');
      rmSync(file, { force: true });
      execFile(node, [script, ...args, '--json', file], { maxBuffer: 2 ** 26 }, (error, stdout) =>
        existsSync(file)
          ? resolve({ ...JSON.parse(readFileSync(file, 'utf8')), output: error ? stdout : '' })
          : reject(error ?? new Error('the simulator did not write a report')),
      );
    });

  /** The digest of the first seed. */
  let digest: string | undefined;

  it('produces a distinct event log for each seed', async () => {
    const first = await run('--seeds', '2', '--workers', '2');
    expect(first).toMatchObject({ failures: 0, output: '' });
    expect(first.crashes).toBeGreaterThan(20);
    // Seed 1 has the recommended policy, and seed 2 verifies inputs with limits per router. Both are attacked.
    expect(Object.keys(first.coverage.attacks)).toEqual(
      expect.arrayContaining(['invalid-proof bad_proof', 'false-share accepted']),
    );
    expect(new Set(Object.values(first.digests)).size).toBe(2);
    digest = first.digests[1];
  }, 600_000);

  it(`reproduces the log on every Node.js version (${others.length} others installed)`, async () => {
    digest ??= (await run('--seed', '1')).digests[1];
    for (const node of others.length > 0 ? others : [process.execPath])
      expect([node, await runOn(node, '--seed', '1')]).toMatchObject([
        node,
        { failures: 0, output: '', digests: { 1: digest } },
      ]);
  }, 600_000);

  it('recovers from downtime long enough for nodes to abandon a round', async () => {
    expect(await run('--seed', '110', '--scene', 'days-off')).toMatchObject({ failures: 0, output: '' });
  }, 600_000);

  it('keeps a default fleet publishing after a candidate fails permanently', async () => {
    expect(await run('--seed', '1', '--scene', 'dead-node')).toMatchObject({ failures: 0, output: '' });
  }, 600_000);
  it.each([
    ['lets a coordinator isolate a router without periods', 'isolation-without-periods'],
    ['prevents the same attacks with periods', 'isolation'],
    ['accounts for every observation with periods and faults', 'period-faults'],
    ['publishes every period through restarts and aborts', 'period-schedule'],
  ])(
    '%s',
    async (_, scene) => {
      expect(await run('--seed', '1', '--scene', scene)).toMatchObject({ failures: 0, output: '' });
    },
    600_000,
  );

  it('passes when the fleet changes in every round', async () => {
    expect(await run('--seed', '3', '--changes', '4', '--policy', 'basic')).toMatchObject({ failures: 0, output: '' });
  }, 600_000);
});
