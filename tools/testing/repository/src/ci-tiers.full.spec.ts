import { execFileSync } from 'node:child_process';
import { basename, relative } from 'node:path';
import { parse } from 'yaml';
import { readText, root } from './tree';

const run = (command: string, ...args: string[]): string[] =>
  execFileSync(command, args, { cwd: root, encoding: 'utf8' }).trim().split('\n');

/** Returns the specs that `.ci/run` selects for these arguments. */
function listSpecs(ciArguments: string): string[] {
  const [tier, ...rest] = ciArguments.split(' ');
  const paths = run(process.execPath, 'tools/testing/run-jest.mjs', 'unit', `--tier=${tier}`, '--listTests', ...rest);
  return paths.map((path) => relative(root, path));
}

describe('the jobs of the GitHub workflow', () => {
  const { jobs } = parse(readText('.github/workflows/ci.yml'));
  let onEveryChange: string[];
  let scheduled: string[];
  beforeAll(() => {
    onEveryChange = jobs.test.strategy.matrix.arguments.flatMap(listSpecs).sort();
    const steps: { run?: string }[] = jobs.scheduled.steps;
    scheduled = steps.flatMap((step) => /^\.ci\/run (.*)/.exec(step.run ?? '')?.[1] ?? []).flatMap(listSpecs);
  });

  it('run every spec', () => {
    const specs = run('git', 'ls-files', '--cached', '--others', '--exclude-standard', '*.spec.ts');
    expect([...new Set([...onEveryChange, ...scheduled])].sort()).toEqual(specs.sort());
  });

  it('check every change with the same specs as the full run', () => {
    expect(onEveryChange).toEqual(listSpecs('all').sort());
  });

  it('check every change with the adversary and outside-project specs', () => {
    const omitted = scheduled.filter((path) => !onEveryChange.includes(path));
    expect(omitted.filter((path) => /adversary|outside-projects/.test(path))).toEqual([]);
  });

  it('repeat the property tests and the version matrices every week', () => {
    const names = ['canonical-cbor.spec.ts', 'hook-proxy.full.spec.ts', 'node-versions.full.spec.ts'];
    expect(scheduled.map((path) => basename(path))).toEqual(expect.arrayContaining(names));
    expect(scheduled).toContain('apps/router-node/test/quotas/neighbours.spec.ts');
  });
});

describe('the gate', () => {
  let gate: string[];
  let all: string[];
  beforeAll(() => {
    gate = listSpecs('gate');
    all = listSpecs('all');
  });

  it('runs everything that npm test runs', () => {
    const quick = run(process.execPath, 'tools/testing/run-jest.mjs', 'unit', '--listTests');
    expect(quick.filter((path) => !gate.includes(relative(root, path)))).toEqual([]);
  });

  it('runs only specs of the full run', () => {
    expect(gate.filter((path) => !all.includes(path))).toEqual([]);
  });

  it('omits the other versions of Node.js', () => {
    expect(gate.filter((path) => path.includes('node-versions'))).toEqual([]);
  });
});

describe('npm test without arguments', () => {
  it('runs unit tests of the product, and the recommended fleet', () => {
    const paths = run(process.execPath, 'tools/testing/run-jest.mjs', 'unit', '--listTests');
    const others = paths.map((path) => relative(root, path)).filter((path) => !/^(apps\/.*\/src|libs)\//.test(path));
    expect(others).toEqual(['e2e/rounds/recommended-fleet.spec.ts']);
  });
});

describe("a project's test target in Nx", () => {
  it("runs only that project's specs of the gate", () => {
    const [{ command }] = JSON.parse(readText('nx.json')).targetDefaults.test;
    const [, ...args] = command.replace('{projectRoot}', 'apps/parent').split(' ');
    const specs = run(process.execPath, ...args, '--listTests').map((path) => relative(root, path));
    expect(specs.sort()).toEqual(listSpecs('gate apps/parent').sort());
  });
});

describe('a tier with a path argument', () => {
  it('runs only the matching specs of that tier', () => {
    const specs = run('git', 'ls-files', 'e2e/year/*.scheduled.spec.ts');
    expect(listSpecs('scheduled e2e/year').sort()).toEqual(specs);
  });
});
