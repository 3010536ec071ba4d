/** esbuild options for the `secagg` command, which must load only the code that a command line uses. See ADR 329. */
const split = require('./split-bundle.cjs');

/**
 * Loads only the parts of undici that the clients use. Its index also loads `fetch`, WebSocket, caches and mocks, which
 * doubles the cost. These paths are not a public interface, but package.json pins the exact version.
 */
const PART_OF_UNDICI = `
  export const Client = require('undici/lib/dispatcher/client');
  export const Pool = require('undici/lib/dispatcher/pool');
  export const buildConnector = require('undici/lib/core/connect');
  Object.assign(require('undici/lib/dispatcher/dispatcher').prototype, {
    connect: require('undici/lib/api/api-connect'),
    request: require('undici/lib/api/api-request'),
  });`;

const partOfUndici = {
  name: 'undici',
  setup(build) {
    build.onResolve({ filter: /^undici$/ }, ({ path }) => ({ path, namespace: 'part' }));
    build.onLoad({ filter: /./, namespace: 'part' }, () => ({ contents: PART_OF_UNDICI }));
  },
};

module.exports = {
  ...split,
  // This offsets the disk space that the many small chunks need.
  minifyWhitespace: true,
  lineLimit: 120,
  plugins: [partOfUndici, ...split.plugins],
};
