import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/**
 * Returns the executable and the arguments that run npm without a shell. On Windows, `npm` is a batch file, which only
 * a shell can start, and a shell would split paths that contain spaces.
 */
export function getNpmCommand(args) {
  if (process.platform !== 'win32') return ['npm', args];
  const caller = process.env.npm_execpath;
  const bundled = join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js');
  return [process.execPath, [caller?.endsWith('npm-cli.js') ? caller : bundled, ...args]];
}

/**
 * Installs the dependencies of a tool that has its own manifest, if they are missing or older than its lock file.
 * @param {string} directory
 */
export function installIfOutdated(directory) {
  const getModifiedTime = (path) => statSync(join(directory, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (getModifiedTime('node_modules/.package-lock.json') >= getModifiedTime('package-lock.json')) return;
  const options = ['--include=dev', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
  execFileSync(...getNpmCommand(['ci', ...options]), { cwd: directory, stdio: 'inherit' });
}
