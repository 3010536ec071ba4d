/**
 * Replaces a few modules for Jest (https://jestjs.io/docs/configuration#resolver-string). Jest caches a resolver's
 * results for the whole run, whereas it would evaluate `moduleNameMapper` again for every import of every spec.
 */
const { join } = require('node:path');

const REPLACEMENTS = [
  [/^cborg$/, 'node_modules/cborg/cborg.js'],
  [/^fast-check$/, 'tools/testing/property-seed.cjs'],
  // The AI SDK imports the ES module of a locale by its file name.
  [/^zod\/v4\/locales\/(.+)\.js$/, 'node_modules/zod/v4/locales/$1.cjs'],
];

module.exports = function resolve(name, options) {
  const replacement = REPLACEMENTS.find(([pattern]) => pattern.test(name));
  return options.defaultResolver(replacement ? join(__dirname, '../..', name.replace(...replacement)) : name, options);
};
