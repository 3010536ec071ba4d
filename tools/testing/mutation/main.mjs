/**
 * Runs StrykerJS, which plants small bugs (mutants) and reports those that no spec notices:
 *
 *   npm run mutate -- [--since REVISION] [--workers COUNT] [--list] [FILE[:FIRST_LINE-LAST_LINE]...] [SPEC...]
 *
 * Without files, it mutates the product's source files that have changed since the branch left `main`.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, posix, relative, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { installIfOutdated } from '../../build/npm.mjs';
import { selectSpecs } from './select-specs.mjs';

const root = join(import.meta.dirname, '../../..');
const REPORTS = 'tmp/mutation';

/** @type {(path: string) => boolean} */
const isSpec = (path) => path.endsWith('.spec.ts');
/** @type {(target: string) => string} */
const removeRange = (target) => target.replace(/:[\d:]+-[\d:]+$/, '');

/** @type {(revision: string) => string[]} */
function listChangedSources(revision) {
  return [
    ['diff', '-z', '--name-only', '--diff-filter=d', '--merge-base', revision, '--'],
    ['ls-files', '-z', '--others', '--exclude-standard'],
  ]
    .flatMap((args) => execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).split('\0'))
    .filter((path) => /^(apps|libs(?!\/support\/))\/.+\/src\/.+\.ts$/.test(path) && !isSpec(path));
}

/**
 * Mutates one file, and returns whether Stryker finished.
 * @type {(file: string, run: { targets: string[], specs: string[], workers: number }) => boolean}
 */
function mutate(file, { targets, specs, workers }) {
  const report = join(REPORTS, file);
  const config = {
    mutate: targets,
    mutator: { excludedMutations: ['StringLiteral'] },
    testRunner: 'jest',
    jest: {
      configFile: 'tools/testing/mutation/jest.config.cjs',
      enableFindRelatedTests: false,
      config: {
        roots: [...new Set(specs.map((spec) => `<rootDir>/${posix.dirname(spec)}`))],
        testMatch: specs.map((spec) => `**/${spec}`),
      },
    },
    concurrency: workers,
    // Stryker counts a timeout as a detected mutant, so a busy machine must not cause one.
    timeoutMS: 20_000,
    timeoutFactor: 3,
    dryRunTimeoutMinutes: 30,
    // Every finished spec slows down its process, as the workspace's Jest configuration explains.
    maxTestRunnerReuse: 40,
    disableTypeChecks: false,
    tempDirName: 'tmp/mutation-sandboxes',
    cleanTempDir: 'always',
    ignorePatterns: ['/.nx', '/coverage', '/dist', '/tmp', '/tools/build/site'],
    reporters: ['progress', 'clear-text', 'html', 'json'],
    clearTextReporter: { logTests: false, reportTests: false },
    htmlReporter: { fileName: join(report, 'index.html') },
    jsonReporter: { fileName: join(report, 'report.json') },
  };
  const configFile = join(report, 'stryker.json');
  mkdirSync(report, { recursive: true });
  writeFileSync(configFile, JSON.stringify(config, undefined, 2));
  installIfOutdated(import.meta.dirname);
  const stryker = join(import.meta.dirname, 'node_modules/@stryker-mutator/core/bin/stryker.js');
  return spawnSync(process.execPath, [stryker, 'run', configFile], { stdio: 'inherit' }).status === 0;
}

function main() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { since: { type: 'string', default: 'main' }, workers: { type: 'string' }, list: { type: 'boolean' } },
  });
  const workers = Number(values.workers ?? availableParallelism());
  if (!Number.isInteger(workers) || workers < 1)
    throw new Error(`invalid --workers: expected a positive integer, got ${values.workers}`);
  const paths = positionals.map((path) => relative(root, path).replaceAll(sep, '/'));
  process.chdir(root);
  for (const path of paths.map(removeRange))
    if (!path.endsWith('.ts') || !existsSync(path)) throw new Error(`expected an existing .ts file, got ${path}`);

  const targets = paths.every(isSpec) ? listChangedSources(values.since) : paths.filter((path) => !isSpec(path));
  if (targets.length === 0) console.log(`No source file has changed since ${values.since}.`);
  const problems = [];
  for (const file of new Set(targets.map(removeRange))) {
    const specs = paths.some(isSpec) ? paths.filter(isSpec) : selectSpecs(file);
    console.log([file, ...specs].join('\n  '));
    const run = { targets: targets.filter((target) => removeRange(target) === file), specs, workers };
    if (specs.length === 0) problems.push(`cannot check ${file}: no spec is known; add its specs as arguments`);
    else if (!values.list && !mutate(file, run)) problems.push(`cannot check ${file}: Stryker failed`);
  }
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

try {
  main();
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
