/**
 * esbuild options for the services and the CLI. Code splitting lets an entry point install signal handlers, or check
 * the Node.js version, before loading everything else.
 */
module.exports = { splitting: true, chunkNames: '[name]-[hash]' };
