/** Stryker loads this file from its copy of the workspace, and adds the specs to run. */
const { join } = require('node:path');
const preset = require('../../../jest.preset.cjs');

module.exports = {
  ...preset,
  rootDir: join(__dirname, '../../..'),
  resolver: join(__dirname, 'sandbox-resolver.cjs'),
  runner: join(__dirname, 'bailing-runner.cjs'),
  testEnvironment: join(__dirname, 'bailing-environment.cjs'),
  // Stryker detects endless loops. A test that timed out on a busy machine would appear to have killed its mutant.
  testTimeout: 3_600_000,
};
