/**
 * Prints the result of .ci/run, and exits with status 1 if anything failed:
 *
 *   node .ci/summary.mjs DIRECTORY CHECK...
 *
 * The directory contains Jest's report in test.json, each spec's CPU time in cpu.jsonl, and the exit status of each step
 * in STEP.status. It can also list the specs of `.ci/run all` in all-specs.txt. Each check counts as one test. If Jest
 * crashes or runs no tests, that counts as one failure.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseTimeLog, readStoredTimes } from '../tools/testing/spec-times.cjs';

const LARGEST = 25;
/** The time of a short spec depends on what its worker has already compiled, so a smaller increase is not reported. */
const MIN_INCREASE_SECONDS = 5;
const MESSAGE_LINES = 12;
const [directory, ...checks] = process.argv.slice(2);

function read(name) {
  const path = join(directory, name);
  return existsSync(path) ? readFileSync(path, 'utf8') : '';
}

const hasSucceeded = (step) => read(`${step}.status`).trim() === '0';
const getPath = (spec) => relative(process.cwd(), spec.name);

function listFailures(spec) {
  if (spec.status !== 'failed') return [];
  const tests = spec.assertionResults.filter(({ status }) => status === 'failed');
  return tests.length > 0 ? tests.map(({ fullName }) => `${getPath(spec)}: ${fullName}`) : [getPath(spec)];
}

/** Returns the beginning of the first error in a spec, so that the end of the log is enough to diagnose it. */
function describeError({ assertionResults, message = '' }) {
  const [error = message] = assertionResults.flatMap(({ failureMessages = [] }) => failureMessages);
  return error.split('\n').slice(0, MESSAGE_LINES).join('\n');
}

function printCpuTimes() {
  const specs = [...parseTimeLog(read('cpu.jsonl'))].sort(([, a], [, b]) => b - a);
  if (specs.length === 0) return console.log('\nThe CPU time of the specs was not measured.');
  const stored = readStoredTimes(process.cwd());
  const total = specs.reduce((sum, [, seconds]) => sum + seconds, 0);
  console.log(`\nCPU time of ${specs.length} specs and their child processes: ${total.toFixed(0)} s. The largest are:`);
  for (const [path, seconds] of specs.slice(0, LARGEST)) {
    const comparison = stored.has(path) ? ` (stored: ${stored.get(path).toFixed(0)} s)` : '';
    console.log(`${seconds.toFixed(0).padStart(6)} s  ${path}${comparison}`);
  }
  for (const [path, seconds] of specs) {
    const before = stored.get(path) ?? Infinity;
    if (seconds - before >= Math.max(before, MIN_INCREASE_SECONDS))
      console.log(`DOUBLED from ${before.toFixed(0)} s to ${seconds.toFixed(0)} s: ${path}`);
  }
}

function printOmitted(results) {
  const ran = new Set(results.map(({ name }) => name));
  const all = read('all-specs.txt').match(/.+/g) ?? [];
  const omitted = all.filter((path) => !ran.has(path)).length;
  if (omitted > 0) console.log(`This run omitted ${omitted} of ${all.length} specs. \`.ci/run all\` runs them.`);
}

const countSkipped = (spec) => spec.assertionResults.filter(({ status }) => status === 'pending').length;

const { testResults = [], numPassedTests = 0 } = JSON.parse(read('test.json') || '{}');
const failedTests = testResults.flatMap(listFailures);
if (failedTests.length === 0 && (numPassedTests === 0 || !hasSucceeded('test')))
  failedTests.push('npm test did not finish');
const failures = [...checks.filter((check) => !hasSucceeded(check)), ...failedTests];

printCpuTimes();
console.log();
for (const spec of testResults.filter(({ status }) => status === 'failed'))
  console.log(`First error in ${getPath(spec)}:\n${describeError(spec)}\n`);
for (const spec of testResults.filter(countSkipped)) console.log(`SKIPPED ${countSkipped(spec)} in ${getPath(spec)}`);
printOmitted(testResults);
for (const failure of failures) console.log(`FAILED ${failure}`);
console.log(`${checks.filter(hasSucceeded).length + numPassedTests} passed, ${failures.length} failed`);
process.exitCode = failures.length === 0 ? 0 : 1;
