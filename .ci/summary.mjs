/**
 * Prints the result of .ci/run, and exits with status 1 if anything failed:
 *
 *   node .ci/summary.mjs DIRECTORY [--list-failed]
 *
 * The directory contains Jest's report for each suite in SUITE.json, and the exit status of each step in STEP.status.
 * Each check counts as one test. A suite that crashes or runs no tests counts as one failure. A spec in
 * rerun.json replaces its first attempt. With `--list-failed`, the script prints only the paths of the failed specs.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

const SUITES = ['test', 'test:services'];
const CHECKS = ['install', 'build', 'lint', 'typecheck'];
const SLOWEST = 15;

function read(name) {
  const path = join(process.argv[2], name);
  return existsSync(path) ? readFileSync(path, 'utf8') : '';
}

const hasSucceeded = (step) => read(`${step}.status`).trim() === '0';
const getPath = (spec) => relative(process.cwd(), spec.name);
const getSeconds = (spec) => (spec.endTime - spec.startTime) / 1000;

function listFailures(spec) {
  if (spec.status !== 'failed') return [];
  const tests = spec.assertionResults.filter(({ status }) => status === 'failed');
  return tests.length > 0 ? tests.map(({ fullName }) => `${getPath(spec)}: ${fullName}`) : [getPath(spec)];
}

const readReport = (name) => JSON.parse(read(`${name}.json`) || '{}');
const reruns = new Map((readReport('rerun').testResults ?? []).map((spec) => [spec.name, spec]));
const flaky = [];
const failures = CHECKS.filter((check) => !hasSucceeded(check));
let passed = CHECKS.length - failures.length;
let skipped = 0;
const specs = [];
for (const suite of SUITES) {
  const { testResults = [], numPassedTests = 0, numPendingTests = 0 } = readReport(suite);
  const failed = testResults.flatMap(listFailures);
  if (failed.length === 0 && (numPassedTests === 0 || !hasSucceeded(suite)))
    failed.push(`npm run ${suite} did not finish`);
  for (const spec of testResults.filter(({ name }) => ['passed', 'focused'].includes(reruns.get(name)?.status)))
    flaky.push(...listFailures(spec));
  failures.push(...failed.filter((failure) => !flaky.includes(failure)));
  specs.push(...testResults);
  passed += numPassedTests;
  skipped += numPendingTests;
}

if (process.argv[3] === '--list-failed') {
  for (const spec of specs.filter(({ status }) => status === 'failed')) console.log(getPath(spec));
  process.exit(0);
}

console.log('\nSlowest spec files (wall-clock time):');
for (const spec of specs.sort((a, b) => getSeconds(b) - getSeconds(a)).slice(0, SLOWEST))
  console.log(`${getSeconds(spec).toFixed(0).padStart(6)} s  ${getPath(spec)}`);
console.log();
for (const test of flaky) console.log(`FLAKY ${test}`);
for (const failure of failures) console.log(`FAILED ${failure}`);
if (skipped > 0) console.log(`${skipped} tests skipped`);
console.log(`${passed} passed, ${failures.length} failed`);
process.exitCode = failures.length === 0 ? 0 : 1;
