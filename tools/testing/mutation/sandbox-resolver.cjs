/**
 * Resolves the libraries to their mutated copies. Stryker's copy of the workspace links to the original node_modules,
 * which links to the original libraries.
 */
const { realpathSync } = require('node:fs');
const { dirname, join, relative } = require('node:path');
const resolve = require('../jest-resolver.cjs');

const sandbox = join(__dirname, '../../..');
const original = dirname(realpathSync(join(sandbox, 'node_modules')));

module.exports = function resolveInSandbox(name, options) {
  const path = resolve(name, options);
  // A library that imports itself by name is already resolved inside the copy.
  return name.startsWith('@secagg/') && !path.startsWith(sandbox) ? join(sandbox, relative(original, path)) : path;
};
