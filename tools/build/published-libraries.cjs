/** Lists the published libraries and finds their directories, for the build scripts, the lint rules and the specs. */
const { posix } = require('node:path');
const { paths } = require('../../tsconfig.base.json').compilerOptions;

/** The published libraries, in dependency order. */
const libraries = [
  'schema',
  'dp-noise',
  'crypto',
  'protocol',
  'metrics',
  'priors',
  'routing',
  'tasks',
  'client',
  'ai-sdk',
];

/** The private libraries whose types are part of a published API. The packages contain a copy of what they use. */
const bundledLibraries = ['journal', 'coordinator-api'];

/**
 * Returns the directory of `@secagg/NAME`, relative to the workspace.
 * @param {string} name
 * @throws Error if tsconfig.base.json has no alias for the library's `src/index.ts`
 */
function locateLibrary(name) {
  const entryPoint = paths[`@secagg/${name}`]?.[0];
  if (!entryPoint) throw new Error(`unknown library ${name}: tsconfig.base.json has no path for @secagg/${name}`);
  return posix.join(entryPoint, '../..');
}

module.exports = { libraries, bundledLibraries, locateLibrary };
