const { existsSync, readFileSync } = require('node:fs');
const { join } = require('node:path');

const escapePattern = (text) => text.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');

/** Returns a pattern that matches the given paths, which are relative to the workspace. */
const matchPaths = (paths) => `/(${paths.map(escapePattern).join('|')})$`;

/** Returns a pattern that matches the specs that a file in this directory lists. */
function readSpecList(name) {
  const paths = readFileSync(join(__dirname, name), 'utf8').match(/^[^#\s]+/gm);
  const missing = paths.filter((path) => !existsSync(join(__dirname, '../..', path)));
  if (missing.length > 0) throw new Error(`tools/testing/${name} lists files that do not exist: ${missing.join(', ')}`);
  return matchPaths(paths);
}

module.exports = { escapePattern, matchPaths, readSpecList };
