/** Jest's runner for the scheduled tier (https://jestjs.io/docs/configuration#runner-string). */
const { default: TestRunner } = require('jest-runner');

const needsIdleMachine = ({ path }) => path.endsWith('timing.scheduled.spec.ts');

/** Jest starts large files first, but the longest specs are small files, and would finish alone on one core. */
const START_ORDER = ['year.scheduled.spec.ts', '.scheduled.spec.ts', '.spec.ts'];
const getRank = ({ path }) => START_ORDER.findIndex((suffix) => path.endsWith(suffix));

/** Runs each timing spec alone, and then the other specs in parallel. */
module.exports = class ScheduledRunner extends TestRunner {
  async runTests(tests, watcher, options) {
    for (const test of tests.filter(needsIdleMachine)) await super.runTests([test], watcher, options);
    const others = tests.filter((test) => !needsIdleMachine(test)).sort((a, b) => getRank(a) - getRank(b));
    await super.runTests(others, watcher, options);
  }
};
