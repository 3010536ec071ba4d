/**
 * An esbuild plugin that imports each name from the file that defines it, instead of from its library's index. esbuild
 * assigns whole files to chunks, so a chunk that imports one name through an index would load every file behind it.
 *
 * Each importer gets its own small index, so that the source maps contain the unchanged sources. The plugin recognises
 * only the statements that the formatter produces. It leaves any other import to esbuild, which is still correct.
 */
const { readFileSync } = require('node:fs');
const { dirname, relative } = require('node:path');

const STATEMENT = /^(import|export) ([^;']*) from '([^']+)';/gm;
const DECLARATION = /^export (?:abstract |async )?(?:const|let|class|function\*?) (\w+)/gm;

/** Parses a list such as `{ a, b as c, type D }`, and omits its types. Returns undefined for any other clause. */
function parseNames(clause) {
  if (clause.startsWith('type ')) return [];
  if (!clause.startsWith('{')) return undefined;
  const entries = clause.slice(1, -1).replace(/\/\*[^]*?\*\/|\/\/.*/g, '');
  return entries.split(',').flatMap((entry) => {
    const match = /^(\w+)(?: as (\w+))?$/.exec(entry.trim());
    return match ? [{ name: match[1], alias: match[2] ?? match[1] }] : [];
  });
}

const listStatements = (source) =>
  [...source.matchAll(STATEMENT)].map(([, keyword, clause, specifier]) => ({ keyword, clause, specifier }));

const directImports = {
  name: 'direct-imports',
  setup(build) {
    /** Maps each file to a promise of its exports, each with its defining file and its name there. */
    const cache = new Map();
    build.onStart(() => cache.clear());

    async function resolve(specifier, importer) {
      const { path } = await build.resolve(specifier, { kind: 'import-statement', resolveDir: dirname(importer) });
      return path;
    }

    const listExports = (path) => (path.endsWith('.ts') ? cache.getOrInsertComputed(path, readExports) : new Map());

    async function readExports(path) {
      const source = readFileSync(path, 'utf8');
      const found = new Map();
      for (const { keyword, clause, specifier } of listStatements(source)) {
        if (keyword === 'import' || clause.startsWith('type ')) continue;
        const origins = await listExports(await resolve(specifier, path));
        if (clause === '*') for (const [name, origin] of origins) found.getOrInsert(name, origin);
        for (const { name, alias } of parseNames(clause) ?? []) found.set(alias, origins.get(name));
      }
      for (const [, name] of source.matchAll(DECLARATION)) found.set(name, { path, name });
      return found;
    }

    build.onResolve({ filter: /^(@secagg\/|\.)/, namespace: 'file' }, async ({ path: specifier, importer, kind }) => {
      if (kind !== 'import-statement' || !importer.endsWith('.ts')) return undefined;
      const lists = listStatements(readFileSync(importer, 'utf8'))
        .filter((statement) => statement.specifier === specifier)
        .map(({ clause }) => parseNames(clause));
      if (lists.includes(undefined)) return undefined;
      const index = await resolve(specifier, importer);
      const exported = await listExports(index);
      const origins = new Map(lists.flat().map(({ name }) => [name, exported.get(name) ?? { path: index, name }]));
      if (origins.values().every(({ path }) => path === index)) return undefined;
      const lines = [...origins].map(
        ([as, { name, path }]) => `export { ${name} as ${as} } from ${JSON.stringify(path)};`,
      );
      const pluginData = { contents: lines.join('\n'), resolveDir: dirname(importer) };
      // A relative path makes the build independent of the checkout's location.
      return { namespace: 'direct', path: `${relative('.', importer)}:${specifier}`, sideEffects: false, pluginData };
    });
    build.onLoad({ filter: /./, namespace: 'direct' }, ({ pluginData }) => pluginData);
  },
};

module.exports = { directImports };
