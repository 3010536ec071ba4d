import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './tree';

const STEPS = ['install', 'build', 'lint', 'typecheck', 'test', 'test:services'];

const createSpec = (name: string, seconds: number, status = 'passed') => ({
  name: join(root, name),
  status,
  startTime: 0,
  endTime: 1000 * seconds,
  assertionResults: [{ status, fullName: 'adds' }],
});
const createReport = (...testResults: object[]) => JSON.stringify({ numPassedTests: 10, testResults });

/** Summarises a successful run in which some files have been replaced. */
function summarise(changes: Record<string, string>): { status: number | null; lines: string[] } {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-summary-'));
  const files = {
    ...Object.fromEntries(STEPS.map((step) => [`${step}.status`, '0\n'])),
    'test.json': createReport(createSpec('fast.spec.ts', 1)),
    'test:services.json': createReport(createSpec('slow.spec.ts', 9)),
    ...changes,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const { status, stdout } = spawnSync(process.execPath, ['.ci/summary.mjs', directory], { cwd: root });
  rmSync(directory, { recursive: true });
  return { status, lines: stdout.toString().trim().split(/\n+ */) };
}

describe('the summary of .ci/run', () => {
  it('lists the slowest specs and ends with the totals', () => {
    expect(summarise({})).toEqual({
      status: 0,
      lines: [expect.stringContaining('Slowest'), '9 s  slow.spec.ts', '1 s  fast.spec.ts', '24 passed, 0 failed'],
    });
  });

  it.each([
    ['passed', 0, 'FLAKY'],
    ['failed', 1, 'FAILED'],
  ])('reports a spec whose rerun %s', (rerun, expectedStatus, label) => {
    const { status, lines } = summarise({
      'test.json': createReport(createSpec('a.spec.ts', 1, 'failed')),
      'test.status': '1',
      'rerun.json': createReport(createSpec('a.spec.ts', 1, rerun)),
    });
    expect([status, lines.at(-2)]).toEqual([expectedStatus, `${label} a.spec.ts: adds`]);
  });

  it.each([
    ['a failed test', { 'test.json': createReport(createSpec('a.spec.ts', 1, 'failed')) }, 'a.spec.ts: adds'],
    [
      'a spec that does not load',
      { 'test.json': createReport({ ...createSpec('a.spec.ts', 1, 'failed'), assertionResults: [] }) },
      'a.spec.ts',
    ],
    ['a suite without a report', { 'test.json': '' }, 'npm run test did not finish'],
    ['a suite that crashes after its report', { 'test.status': '137' }, 'npm run test did not finish'],
    ['a failed build', { 'build.status': '1' }, 'build'],
  ])('counts %s as a failure', (_, changes, failure) => {
    const { status, lines } = summarise(changes);
    expect([status, ...lines.slice(-2)]).toEqual([1, `FAILED ${failure}`, expect.stringMatching(/ passed, 1 failed$/)]);
  });
});
