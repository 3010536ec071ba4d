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
