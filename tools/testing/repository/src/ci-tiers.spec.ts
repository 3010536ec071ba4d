import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parse } from 'yaml';
import { root } from './tree';

const run = (command: string, ...args: string[]): string[] =>
  execFileSync(command, args, { cwd: root, encoding: 'utf8' }).trim().split('\n');

/** Returns the specs that `.ci/run` selects for these arguments. */
function listSpecs(ciArguments: string): string[] {
  const [tier, ...rest] = ciArguments.split(' ');
  const paths = run(process.execPath, 'tools/testing/run-jest.mjs', 'unit', `--tier=${tier}`, '--listTests', ...rest);
  return paths.map((path) => relative(root, path));
}

describe('the jobs of the GitHub workflow', () => {
  it('run every spec exactly once, except for the slow ones', () => {
    const workflow = parse(readFileSync(join(root, '.github/workflows/ci.yml'), 'utf8'));
    const jobs: string[] = workflow.jobs.test.strategy.matrix.arguments;
    const specs = run('git', 'ls-files', '--cached', '--others', '--exclude-standard', '*.spec.ts', ':!*.slow.spec.ts');
    expect(jobs.flatMap(listSpecs).sort()).toEqual(specs.sort());
  });
});

describe('a tier with a path argument', () => {
  it('runs only the matching specs of that tier', () => {
    expect(listSpecs('extended apps/parent')).toEqual(['apps/parent/test/killed.spec.ts']);
  });
});
