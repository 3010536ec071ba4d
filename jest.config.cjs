const { chmodSync, mkdtempSync, realpathSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');

// Specs compare paths, and the temporary directory is a symbolic link on macOS and can have a short name on Windows.
const parent = realpathSync.native(tmpdir());

// Use one temporary directory that is removed after the run. PostgreSQL runs as another user and needs access to it.
const directory = mkdtempSync(join(parent, 'secagg-tests-'));
chmodSync(directory, 0o755);
process.env[process.platform === 'win32' ? 'TEMP' : 'TMPDIR'] = directory;
process.env.TEST_PORT_CLAIMS = mkdtempSync(join(directory, 'ports-'));
process.env.TEST_TARBALLS = join(directory, 'tarballs');
// Each service and thread then loads its bundle with about a quarter less CPU time.
process.env.NODE_COMPILE_CACHE = join(directory, 'compile-cache');
process.once('exit', () => {
  try {
    rmSync(directory, { recursive: true, force: true });
  } catch (error) {
    // On Windows, specs that ran in this process can still hold a database open.
    console.warn(`cannot remove ${directory}: ${error.code}`);
  }
});

module.exports = {
  // The workspace is one Jest project, because each project would transform and resolve the shared libraries again.
  preset: './jest.preset.cjs',
  globalSetup: '<rootDir>/tools/testing/global-setup.cjs',
  testSequencer: '<rootDir>/tools/testing/sequencer.cjs',
  roots: ['<rootDir>/apps', '<rootDir>/e2e', '<rootDir>/libs', '<rootDir>/tools'],
  // The timeout is meant to catch hangs, so it is long enough for slow tests on a busy machine.
  testTimeout: 300_000,
  // A worker with a large heap can need more than the default 500 ms to exit on a busy machine.
  workerGracefulExitTimeout: 10_000,
  // Restart a worker that has accumulated this much.
  workerIdleMemoryLimit: '700MB',
  // V8's own counters leave the code unchanged, so coverage barely slows down the cryptographic specs.
  coverageProvider: 'v8',
  coverageReporters: ['text-summary', 'html', 'lcovonly'],
  coverageDirectory: '<rootDir>/coverage',
};
