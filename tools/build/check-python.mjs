/** Lints, format-checks and type-checks Python files: node tools/build/check-python.mjs [file]. The default is the LiteLLM hook. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const inWorkspace = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const installed = (path) => join(homedir(), '.cache/secagg-tools', path);
const [ruff, mypy, python] = ['python-checks/bin/ruff', 'python-checks/bin/mypy', 'litellm-latest/bin/python'].map(
  installed,
);
const config = inWorkspace('deploy/litellm/pyproject.toml');
const file = process.argv[2] ?? inWorkspace('deploy/litellm/secagg_hook');
const TESTS = ['deploy/litellm/tests', 'tools/testing/deploy/test/support', 'tools/testing/testbed/src', 'e2e/support'];
const tests = process.argv[2] ? [] : TESTS.map(inWorkspace);

if ([ruff, mypy, python].every(existsSync)) {
  const cache = inWorkspace('node_modules/.cache/mypy');
  const results = [
    [ruff, 'check', '--quiet', '--no-cache', '--config', config, ...tests],
    [ruff, 'format', '--check', '--quiet', '--no-cache', '--config', config, ...tests],
    [mypy, '--no-error-summary', '--config-file', config, '--python-executable', python, '--cache-dir', cache],
  ].map(([command, ...args]) => spawnSync(command, [...args, file], { stdio: 'inherit' }));
  process.exitCode = results.every(({ status }) => status === 0) ? 0 : 1;
} else {
  console.error('SKIPPED: the Python checks need ruff, mypy and LiteLLM (.ci/install-programs)');
}
