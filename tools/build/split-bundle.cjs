/**
 * esbuild options for the services and the CLI. Code splitting lets an entry point install signal handlers, or check
 * the Node.js version, before loading everything else.
 */
module.exports = { packages: 'external', splitting: true, chunkNames: '[name]-[hash]' };
