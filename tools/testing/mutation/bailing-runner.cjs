/** A Jest runner that stops at the first spec that fails. Stryker disables Jest's `bail`, which exits the process. */
const { default: TestRunner } = require('jest-runner');

/** @type {string[]} The specs that have failed in this process, with the most recent last. */
const failures = [];

module.exports = class extends TestRunner {
  /** @type {TestRunner['runTests']} */
  async runTests(tests, watcher, options) {
    const before = failures.length;
    this.on('test-file-failure', ([{ path }]) => void failures.push(path));
    this.on('test-file-success', ([{ path }, { numFailingTests }]) => {
      if (numFailingTests > 0) failures.push(path);
    });
    // Neighbouring mutants usually fail the same spec. Jest lists the slowest specs first, so reverse its order.
    const ordered = tests.toReversed().sort((a, b) => failures.lastIndexOf(b.path) - failures.lastIndexOf(a.path));
    for (const test of ordered) if (failures.length === before) await super.runTests([test], watcher, options);
  }
};
