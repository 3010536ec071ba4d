import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './tree';

const CHECKS = ['install', 'build', 'lint', 'typecheck'];

const createSpec = (name: string, status = 'passed') => ({
  name: name,
  status,
  assertionResults: [{ status, fullName: 'adds', failureMessages: status === 'failed' ? ['expected 2, got 3'] : [] }],
});
const createCpuLine = (name: string, seconds: number) => `${JSON.stringify({ name, seconds })}\n`;
const createReport = (...testResults: object[]) => JSON.stringify({ numPassedTests: 10, testResults });

/** Summarises a successful run in which some files have been replaced. */
function summarise(changes: Record<string, string>): { status: number | null; lines: string[] } {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-summary-'));
  const files = {
    ...Object.fromEntries([...CHECKS, 'test'].map((step) => [`${step}.status`, '0\n'])),
    'test.json': createReport(createSpec('fast.spec.ts'), createSpec('slow.spec.ts')),
    'cpu.jsonl': createCpuLine('fast.spec.ts', 1) + createCpuLine('slow.spec.ts', 9),
    'tools/testing/spec-times.json': JSON.stringify({ 'fast.spec.ts': 0.2 }),
    ...changes,
  };
  mkdirSync(join(directory, 'tools/testing'), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const args = [join(root, '.ci/summary.mjs'), directory, ...CHECKS];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd: directory });
  rmSync(directory, { recursive: true });
  return { status, lines: stdout.toString().trim().split(/\n+ */) };
}

describe('the summary of .ci/run', () => {
  it('lists the CPU times and ends with the totals', () => {
    expect(summarise({})).toEqual({
      status: 0,
      lines: [
        expect.stringMatching(/of 2 specs .*: 10 s/),
        '9 s  slow.spec.ts',
        '1 s  fast.spec.ts (stored: 0 s)',
        '14 passed, 0 failed',
      ],
    });
  });

  it.each([
    [12, ['DOUBLED from 12 s to 24 s: slow.spec.ts']],
    [12.1, []],
  ])('compares 24 s with a stored time of %d s', (stored, reports) => {
    const { status, lines } = summarise({
      'cpu.jsonl': createCpuLine('slow.spec.ts', 24),
      'tools/testing/spec-times.json': JSON.stringify({ 'slow.spec.ts': stored }),
    });
    expect([status, lines.filter((line) => line.startsWith('DOUBLED'))]).toEqual([0, reports]);
  });

  it('counts the omitted specs, and names the command that runs them', () => {
    const all = ['fast', 'slow', 'study'].map((name) => `${name}.spec.ts\n`).join('');
    expect(summarise({ 'all-specs.txt': all }).lines).toContain(
      'This run omitted 1 of 3 specs. `.ci/run all` runs them.',
    );
  });

  it('reports no CPU time if none was measured', () => {
    expect(summarise({ 'cpu.jsonl': '' }).lines[0]).toBe('The CPU time of the specs was not measured.');
  });

  it.each([
    ['failed', 'expected 2, got 3'],
    ['pending', 'SKIPPED 1 in a.spec.ts'],
  ])('gives the details of a %s test', (status, line) => {
    expect(summarise({ 'test.json': createReport(createSpec('a.spec.ts', status)) }).lines).toContain(line);
  });

  it.each([
    ['a failed test', { 'test.json': createReport(createSpec('a.spec.ts', 'failed')) }, 'a.spec.ts: adds'],
    [
      'a spec that does not load',
      { 'test.json': createReport({ ...createSpec('a.spec.ts', 'failed'), assertionResults: [] }) },
      'a.spec.ts',
    ],
    ['a suite without a report', { 'test.json': '' }, 'npm test did not finish'],
    ['a suite that crashes after its report', { 'test.status': '137' }, 'npm test did not finish'],
    ['a check that did not finish', { 'lint.status': '' }, 'lint'],
    ['a failed build', { 'build.status': '1' }, 'build'],
  ])('counts %s as a failure', (_, changes, failure) => {
    const { status, lines } = summarise(changes);
    expect([status, ...lines.slice(-2)]).toEqual([1, `FAILED ${failure}`, expect.stringMatching(/ passed, 1 failed$/)]);
  });
});
